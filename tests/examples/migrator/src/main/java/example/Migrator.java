package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Lets Spring Boot run Flyway or Liquibase, and exits. */
@SpringBootApplication
public class Migrator {
    public static void main(String[] arguments) {
        SpringApplication.run(Migrator.class, arguments).close();
    }
}
