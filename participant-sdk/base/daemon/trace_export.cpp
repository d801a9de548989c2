#include "participant-sdk/base/daemon/trace_export.hpp"

#include "participant-sdk/base/daemon/event_log.hpp"
#include "participant-sdk/base/daemon/trace_choice.hpp"
#include "participant-sdk/base/tracing/span.hpp"

#include <concordat/opentelemetry.hpp>

#include <opentelemetry/exporters/otlp/otlp_http_exporter_factory.h>
#include <opentelemetry/exporters/otlp/otlp_http_exporter_options.h>
#include <opentelemetry/sdk/common/global_log_handler.h>
#include <opentelemetry/sdk/resource/resource.h>
#include <opentelemetry/sdk/trace/batch_span_processor_factory.h>
#include <opentelemetry/sdk/trace/batch_span_processor_options.h>
#include <opentelemetry/sdk/trace/processor.h>
#include <opentelemetry/sdk/trace/samplers/parent_factory.h>
#include <opentelemetry/sdk/trace/samplers/trace_id_ratio_factory.h>
#include <opentelemetry/sdk/trace/tracer_provider.h>
#include <opentelemetry/sdk/trace/tracer_provider_factory.h>
#include <opentelemetry/trace/provider.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <utility>

namespace concordat::daemon {
namespace {

namespace otel = opentelemetry;
using otel::sdk::common::internal_log::GlobalLogHandler;
using otel::sdk::common::internal_log::LogHandler;
using otel::sdk::common::internal_log::LogLevel;

constexpr std::chrono::seconds patience_at_end{2};

std::string_view variable(const char* name) {
    const char* const value = std::getenv(name);
    return value == nullptr ? std::string_view{} : std::string_view(value);
}

/// A collector that is away is told once a minute, not once for each batch.
class TroubleLog final : public LogHandler {
public:
    void Handle(LogLevel level, const char* /*file*/, int /*line*/, const char* text,
                const otel::sdk::common::AttributeMap& /*attributes*/) noexcept override {
        using Clock = std::chrono::steady_clock;
        const auto now = Clock::now().time_since_epoch();
        auto last = last_.load();
        if ((level == LogLevel::Error || level == LogLevel::Warning) && text != nullptr &&
            (last == 0 || now - Clock::duration(last) > std::chrono::minutes(1)) &&
            last_.compare_exchange_strong(last, now.count())) {
            // That is what libcurl makes of the first frame of HTTP/2.
            const char* const cause =
                std::string_view(text).contains("HTTP/0.9")
                    ? ". The collector may speak gRPC: name its HTTP port, usually 4318"
                    : "";
            log_event(Severity::warning, "tracing", {{"message", std::string(text) + cause}});
        }
    }

private:
    std::atomic<std::chrono::steady_clock::rep> last_{0};
};

std::unique_ptr<otel::sdk::trace::SpanProcessor> make_processor(const TraceChoice& choice) {
    otel::exporter::otlp::OtlpHttpExporterOptions exporter; // has read the environment
    if (!choice.url.empty()) {
        exporter.url = choice.url;
    }
    if (!choice.ca_file.empty()) {
        exporter.ssl_ca_cert_path = choice.ca_file;
    }
    exporter.content_type = otel::exporter::otlp::HttpRequestContentType::kBinary;
    exporter.timeout = patience_at_end;
    otel::sdk::trace::BatchSpanProcessorOptions batches;
    // Few batches, for at the end each may have to wait for a collector that does not answer.
    batches.max_queue_size = 8192;
    batches.max_export_batch_size = 4096;
    batches.schedule_delay_millis = std::chrono::milliseconds(1000);
    return otel::sdk::trace::BatchSpanProcessorFactory::Create(
        otel::exporter::otlp::OtlpHttpExporterFactory::Create(exporter), batches);
}

std::unique_ptr<otel::sdk::trace::Sampler> make_sampler(const TraceChoice& choice) {
    auto roots = otel::sdk::trace::TraceIdRatioBasedSamplerFactory::Create(choice.share);
    if (!choice.follows_parent) {
        return roots;
    }
    return otel::sdk::trace::ParentBasedSamplerFactory::Create(
        std::shared_ptr<otel::sdk::trace::Sampler>(std::move(roots)));
}

otel::sdk::resource::Resource describe(std::string_view service, std::string_view version) {
    otel::sdk::resource::ResourceAttributes attributes;
    attributes.SetAttribute("service.version", std::string(version));
    const bool has_name =
        !variable("OTEL_SERVICE_NAME").empty() ||
        variable("OTEL_RESOURCE_ATTRIBUTES").find("service.name=") != std::string_view::npos;
    if (!has_name) {
        attributes.SetAttribute("service.name", std::string(service));
    }
    return otel::sdk::resource::Resource::Create(attributes);
}

} // namespace

TraceExport::TraceExport(const TraceOptions& options, std::string_view service,
                         std::string_view version) {
    const TraceChoice choice = choose_traces(options, variable);
    is_on_ = choice.is_on;
    if (!is_on_) {
        return;
    }
    for (const char* name : {"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"}) {
        if (variable(name) == "grpc") {
            log_event(Severity::warning, "tracing",
                      {{"message", std::string(name) +
                                       " asks for gRPC, but spans are sent only by "
                                       "OTLP/HTTP: name the collector's HTTP port, usually 4318"}});
        }
        if (!variable(name).empty()) {
            break;
        }
    }
    GlobalLogHandler::SetLogHandler(otel::nostd::shared_ptr<LogHandler>(new TroubleLog));
    const otel::nostd::shared_ptr<otel::trace::TracerProvider> provider(
        otel::sdk::trace::TracerProviderFactory::Create(
            make_processor(choice), describe(service, version), make_sampler(choice))
            .release());
    otel::trace::Provider::SetTracerProvider(provider);
    trace_with_opentelemetry();
}

TraceExport::~TraceExport() {
    if (!is_on_) {
        return;
    }
    tracing::use(nullptr);
    const auto provider = otel::trace::Provider::GetTracerProvider();
    auto* const sender = static_cast<otel::sdk::trace::TracerProvider*>(provider.get());
    sender->ForceFlush(patience_at_end);
    sender->Shutdown();
}

} // namespace concordat::daemon
