package example.cases;

import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.events.SessionExpiredEvent;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

/** Starts a session for a name, a password and the answer to a CAPTCHA. */
@RestController
class LoginController {
    private static final Logger LOG = LoggerFactory.getLogger(LoginController.class);
    private static final String ACCOUNT = FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;
    private static final int MAX_PASSWORD_LENGTH = 20;

    record Challenge(UUID uuid, byte[] image) {}

    private final JdbcClient database;
    private final StringRedisTemplate cache;

    LoginController(JdbcClient database, StringRedisTemplate cache) throws IOException {
        this.database = database;
        this.cache = cache;
        Captcha.generate().drawImage(); // loads the graphics libraries before the first login needs them
    }

    /** Returns the name of the account that is logged in, or refuses the request. */
    static String requireAccount(HttpServletRequest request) {
        var session = request.getSession(false);
        if (session != null && session.getAttribute(ACCOUNT) instanceof String name) {
            return name;
        }
        throw new ResponseStatusException(HttpStatus.UNAUTHORIZED, "请先登录 Log in first");
    }

    @GetMapping("/captcha")
    Reply createChallenge() throws IOException {
        var uuid = UUID.randomUUID();
        var captcha = Captcha.generate();
        cache.opsForValue().set("captcha:" + uuid, captcha.answer(), Duration.ofMinutes(2));
        return Reply.ok(new Challenge(uuid, captcha.drawImage()));
    }

    @PostMapping("/login")
    Reply logIn(@RequestParam String name, @RequestParam String password, @RequestParam UUID uuid,
            @RequestParam String code, HttpServletRequest request) {
        if (!code.equals(cache.opsForValue().getAndDelete("captcha:" + uuid))) {
            throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "验证码错误 Wrong CAPTCHA");
        }
        if (password.length() > MAX_PASSWORD_LENGTH) {
            throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "密码过长 The password is too long");
        }
        // A fast hash is enough only because all passwords are long and random.
        String account = database.sql("SELECT name FROM accounts WHERE name = ? AND password_sha256 = SHA2(?, 256)")
                .params(name, password).query(String.class).optional()
                .orElseThrow(() -> new ResponseStatusException(HttpStatus.UNAUTHORIZED, "账号或密码错误 Wrong login"));
        var earlier = request.getSession(false);
        if (earlier != null) {
            earlier.invalidate();
        }
        request.getSession().setAttribute(ACCOUNT, account);
        return Reply.ok(account);
    }

    @EventListener
    void logExpiry(SessionExpiredEvent event) {
        String account = event.getSession().getAttribute(ACCOUNT);
        LOG.info("A session of {} has expired", account);
    }
}
