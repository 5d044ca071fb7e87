// The tracers: their packages, and the module that starts each. They report only to the address in $COLLECTOR.

export interface Tracer {
  readonly packages: readonly string[]
  /** Exports `inSpan(name, work)` and `flush()`. */
  readonly setUp: string
  /** The loader hook that it needs for ES modules. */
  readonly loader?: string
  readonly header: string
}

const openTelemetry: Tracer = {
  packages: ['api@1.9.1', 'instrumentation@0.223.3', 'instrumentation-kafkajs@0.32.0', 'sdk-trace-node@2.12.2'].map(
    each => `@opentelemetry/${each}`
  ),
  loader: '@opentelemetry/instrumentation/hook.mjs',
  header: 'traceparent',
  setUp: `const sdk = require('@opentelemetry/sdk-trace-node')
const exporter = new sdk.InMemorySpanExporter()
const provider = new sdk.NodeTracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor(exporter)] })
provider.register()
new (require('@opentelemetry/instrumentation-kafkajs').KafkaJsInstrumentation)()
exports.inSpan = (name, work) => provider.getTracer('shop').startActiveSpan(name, span => work().finally(() => span.end()))
exports.flush = async () => {
  await provider.forceFlush()
  const spans = exporter.getFinishedSpans().map(span => ({
    id: span.spanContext().spanId,
    parent: span.parentSpanContext?.spanId,
    links: span.links.map(link => link.context.spanId),
    name: span.name,
    failed: span.status.code === 2,
    details: { ...span.attributes, ...span.status, kind: span.kind }
  }))
  await fetch('http://' + process.env.COLLECTOR + '/spans', { method: 'POST', body: JSON.stringify(spans) })
}`
}

const datadog: Tracer = {
  // Version 6 needs Node.js 22.
  packages: [process.version.startsWith('v20.') ? 'dd-trace@5.138.0' : 'dd-trace@6.24.0'],
  loader: 'dd-trace/loader-hook.mjs',
  header: 'x-datadog-parent-id',
  setUp: `for (const name of Object.keys(process.env)) if (/^(DD|OTEL)_/.test(name)) delete process.env[name]
const unwanted = 'INSTRUMENTATION_TELEMETRY REMOTE_CONFIGURATION CRASHTRACKING FEATURE_FLAGS AGENTLESS RUNTIME_METRICS'
for (const name of unwanted.split(' ')) process.env['DD_' + name + '_ENABLED'] = 'false'
const url = 'http://' + process.env.COLLECTOR
const tracer = require('dd-trace').init({ url, service: 'shop', version: '1', plugins: false, startupLogs: false })
tracer.use('kafkajs')
exports.inSpan = (name, work) => tracer.trace(name, work)
// The tracer sends its spans before the process exits.
exports.flush = async () => {}`
}

const sentry: Tracer = {
  packages: ['@sentry/node@11.27.0'],
  header: 'sentry-trace',
  setUp: `const Sentry = require('@sentry/node')
Sentry.init({
  dsn: 'http://key@' + process.env.COLLECTOR + '/1',
  tracesSampleRate: 1,
  defaultIntegrations: false,
  integrations: [Sentry.kafkaIntegration()],
  sendClientReports: false,
  spotlight: false,
  // With --require, this also runs in the thread of the loader hooks, which has no script.
  enableOpenTelemetrySetup: process.argv[1]?.endsWith('worker.cjs')
})
exports.inSpan = (name, work) => Sentry.startSpan({ name }, work)
exports.flush = () => Sentry.close()`
}

export const TRACERS = { OpenTelemetry: openTelemetry, 'dd-trace': datadog, Sentry: sentry }
