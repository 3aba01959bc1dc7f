package example.cases;

import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Reports whether the database and the cache answer. */
@RestController
class ReadinessController {
    private final JdbcClient database;
    private final StringRedisTemplate cache;

    ReadinessController(JdbcClient database, StringRedisTemplate cache) {
        this.database = database;
        this.cache = cache;
    }

    @GetMapping("/ready")
    Reply checkDependencies() {
        cache.hasKey("ready");
        return Reply.ok(database.sql("SELECT @@time_zone").query(String.class).single());
    }
}
