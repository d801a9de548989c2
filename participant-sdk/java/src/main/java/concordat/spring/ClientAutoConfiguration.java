package concordat.spring;

import concordat.Client;

import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;

import java.io.IOException;
import java.security.GeneralSecurityException;

/** A client for applications that start transactions. It is made when a bean asks for it. */
@AutoConfiguration
@EnableConfigurationProperties(ConcordatProperties.class)
public class ClientAutoConfiguration {
    @Bean
    @Lazy
    @ConditionalOnMissingBean
    Client concordatClient(ConcordatProperties settings)
            throws IOException, GeneralSecurityException {
        return Client.builder(settings.coordinators().toArray(String[]::new))
                .token(settings.token())
                .tls(settings.tls())
                .build();
    }
}
