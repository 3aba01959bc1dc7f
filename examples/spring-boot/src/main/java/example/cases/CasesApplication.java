package example.cases;

import io.lettuce.core.resource.Delay;
import java.time.Duration;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.data.redis.autoconfigure.ClientResourcesBuilderCustomizer;
import org.springframework.context.annotation.Bean;

/** A register of cases, with rows in MySQL, sessions in Redis and scans in a folder. */
@SpringBootApplication(proxyBeanMethods = false)
public class CasesApplication {
    public static void main(String[] arguments) {
        SpringApplication.run(CasesApplication.class, arguments);
    }

    /** By default the delay doubles up to 30 s, which would prolong a failover of the cache. */
    @Bean
    ClientResourcesBuilderCustomizer limitReconnectDelay() {
        return resources -> resources.reconnectDelay(Delay.constant(Duration.ofMillis(250)));
    }
}
