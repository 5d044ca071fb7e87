// The headers with which a worker continues the caller's trace. The tracers are found as in ../tracing.ts.
type Headers = Record<string, string>

interface OpenTelemetry {
  readonly context?: { active(): object }
  readonly propagation?: { inject(context: object, headers: Headers, setter: typeof SETTER): void }
}

interface Datadog {
  scope(): { active(): object | null }
  inject(span: object, format: 'text_map', headers: Headers): void
}

const OPEN_TELEMETRY = Symbol.for('opentelemetry.js.api.1')
const SETTER = { set: Reflect.set }
const globals = globalThis as { [OPEN_TELEMETRY]?: OpenTelemetry; _ddtrace?: Datadog }

/** Must be called in the caller's context. A given header is kept, whatever the case of its name. */
export function withTraceHeaders<T>(given: Readonly<Record<string, T>> = {}): Record<string, T | string> {
  const { [OPEN_TELEMETRY]: api, _ddtrace: datadog } = globals
  if (api === undefined && datadog === undefined) return given
  const headers: Headers = {}
  const span = datadog?.scope().active()
  if (span) datadog?.inject(span, 'text_map', headers)
  if (api?.context !== undefined) api.propagation?.inject(api.context.active(), headers, SETTER)
  for (const name of Object.keys(given)) delete headers[name.toLowerCase()]
  return { ...given, ...headers }
}
