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
  packages: [
    'api@1.10.0',
    'context-async-hooks@3.2.0',
    'core@3.2.0',
    'instrumentation@0.303.0',
    'instrumentation-kafkajs@0.36.0',
    'sdk-trace@3.2.0'
  ].map(each => `@opentelemetry/${each}`),
  loader: '@opentelemetry/instrumentation/hook.mjs',
  header: 'traceparent',
  setUp: `const { context, propagation, trace } = require('@opentelemetry/api')
const sdk = require('@opentelemetry/sdk-trace')
const exporter = new sdk.InMemorySpanExporter()
const provider = new sdk.TracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor({ exporter })] })
context.setGlobalContextManager(new (require('@opentelemetry/context-async-hooks').AsyncLocalStorageContextManager)())
propagation.setGlobalPropagator(new (require('@opentelemetry/core').W3CTraceContextPropagator)())
trace.setGlobalTracerProvider(provider)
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
  packages: ['dd-trace@6.24.0'],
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
  packages: ['@sentry/node@11.31.0'],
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
