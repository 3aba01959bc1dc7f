package example.cases;

import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.List;
import java.util.UUID;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.HttpStatus;
import org.springframework.http.MediaType;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.DeleteMapping;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.ModelAttribute;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestAttribute;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.multipart.MultipartFile;
import org.springframework.web.server.ResponseStatusException;

/** Stores cases and their scans. Every account can read all cases, and delete its own. */
@RestController
class CaseController {
    private static final String SELECT = "SELECT id, subject, created_at, CONCAT('/files/', id) AS file FROM cases ";
    private static final int MAX_SUBJECT_LENGTH = 200;

    record Case(String id, String subject, LocalDateTime createdAt, String file) {}

    private final JdbcClient database;
    private final Path uploads;

    CaseController(JdbcClient database, @Value("${cases.uploads}") String uploads) {
        this.database = database;
        this.uploads = Path.of(uploads);
    }

    /** Spring calls this before every handler of this class. */
    @ModelAttribute
    void requireLogin(HttpServletRequest request) {
        request.setAttribute("account", LoginController.requireAccount(request));
    }

    @PostMapping("/cases")
    Reply addCase(@RequestAttribute String account, @RequestParam String subject, @RequestParam MultipartFile scan)
            throws IOException {
        if (subject.length() > MAX_SUBJECT_LENGTH) {
            throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "事项过长 The subject is too long");
        }
        var id = UUID.randomUUID();
        // The file comes first, so that a failure leaves no case without its scan.
        Files.write(uploads.resolve(id.toString()), scan.getBytes());
        database.sql("INSERT INTO cases (id, author, subject) VALUES (?, ?, ?)")
                .params(id.toString(), account, subject).update();
        return readCase(id);
    }

    @GetMapping("/cases")
    Reply listNewestCases() {
        return Reply.ok(database.sql(SELECT + "ORDER BY created_at DESC LIMIT 50").query(Case.class).list());
    }

    @GetMapping("/cases/{id}")
    Reply readCase(@PathVariable UUID id) {
        return database.sql(SELECT + "WHERE id = ?").param(id.toString()).query(Case.class).optional().map(Reply::ok)
                .orElseThrow(() -> new ResponseStatusException(HttpStatus.NOT_FOUND, "办件不存在 No such case"));
    }

    @GetMapping("/files/{id}")
    ResponseEntity<byte[]> readScan(@PathVariable UUID id) throws IOException {
        try {
            byte[] content = Files.readAllBytes(uploads.resolve(id.toString()));
            return ResponseEntity.ok().contentType(MediaType.APPLICATION_OCTET_STREAM).body(content);
        } catch (NoSuchFileException missing) {
            throw new ResponseStatusException(HttpStatus.NOT_FOUND, "文件不存在 No such file", missing);
        }
    }

    @DeleteMapping("/cases")
    Reply deleteCases(@RequestAttribute String account, @RequestParam String subject) throws IOException {
        List<String> ids = database.sql("SELECT id FROM cases WHERE author = ? AND subject = ?")
                .params(account, subject).query(String.class).list();
        for (String id : ids) {
            database.sql("DELETE FROM cases WHERE id = ?").param(id).update();
            Files.deleteIfExists(uploads.resolve(id));
        }
        return Reply.ok(ids.size());
    }
}
