# Turns the tests and the examples into applications for Spring Boot 3.4, whose modules and packages have other names.
/spring-boot-starter-parent/{n;s|>[0-9.]+<|>3.4.13<|}
/>mybatis-spring</{n;s|>[0-9.]+<|>3.0.5<|}
/<groupId>org.springframework.boot</{N;s/boot(<.*)spring-boot-starter-kafka/kafka\1spring-kafka/;P;D}
s/spring-boot-starter-webmvc/spring-boot-starter-web/
s/spring-boot-starter-flyway/spring-boot-starter-jdbc/
s/spring-boot-restclient/spring-boot-starter-web/
s/boot\.(flyway|jackson|jdbc|kafka|transaction)\.autoconfigure/boot.autoconfigure.\1/
s/boot\.hibernate\.autoconfigure/boot.autoconfigure.orm.jpa/
s/boot\.(tomcat\.autoconfigure\.servlet|webmvc\.autoconfigure)/boot.autoconfigure.web.servlet/
s/boot\.restclient\.autoconfigure/boot.autoconfigure.web.client/
s/boot\.restclient/boot.web.client/
s/TomcatServletWebServerAutoConfiguration/ServletWebServerFactoryAutoConfiguration/
# There only Spring Data offers an EntityManager as a bean, and Liquibase runs if it is on the class path.
s/^spring.data.jpa.repositories.enabled=false/spring.liquibase.enabled=false/
