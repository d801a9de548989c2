package concordat.spring;

import concordat.Participants;
import concordat.http.ServletRoutes;

import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.core.Ordered;

/** The routes, before all other filters: coordinators have neither a login nor a CSRF token. */
@AutoConfiguration(after = ParticipantsAutoConfiguration.class)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
public class RoutesAutoConfiguration {
    @Bean
    @ConditionalOnBean(Participants.class)
    FilterRegistrationBean<ServletRoutes> concordatRoutes(Participants participants) {
        FilterRegistrationBean<ServletRoutes> routes =
                new FilterRegistrationBean<>(new ServletRoutes(participants));
        routes.addUrlPatterns("/v1/branches/*");
        routes.setOrder(Ordered.HIGHEST_PRECEDENCE);
        return routes;
    }
}
