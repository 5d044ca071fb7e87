// Runs a handler in a span that continues the trace in the job's headers. The tracers are found through the globals that
// they register, so the package depends on none of them, and the order of imports does not matter.

import { errorText } from '../cluster/error-text.ts'
import type { Job } from './job.ts'

type Headers = Record<string, string>
type Work = () => Promise<unknown>

interface Span {
  setAttribute(name: string, value: string): void
  setStatus(status: { code: number; message: string }): void
  end(): void
}

interface Tracer {
  startActiveSpan(name: string, options: object, parent: object, work: (span: Span) => unknown): unknown
}

/** What all copies of @opentelemetry/api 1.x share. */
interface OpenTelemetry {
  readonly trace?: { getTracer(name: string): Tracer }
  readonly propagation?: { extract(root: object, headers: Headers, getter: typeof GETTER): object }
}

interface Datadog {
  extract(format: 'text_map', headers: Headers): object | null
  scope(): { activate(span: null, work: () => unknown): unknown }
  trace(name: string, options: object, work: Work): unknown
}

const OPEN_TELEMETRY = Symbol.for('opentelemetry.js.api.1')
const SPAN_KIND_CONSUMER = 4
const STATUS_ERROR = 2
const GETTER = { keys: Object.keys, get: (headers: Headers, name: string) => headers[name] }
const globals = globalThis as { [OPEN_TELEMETRY]?: OpenTelemetry; _ddtrace?: Datadog }

export function runTraced(handler: (job: Job) => unknown, job: Job, group: string): unknown {
  const { [OPEN_TELEMETRY]: api, _ddtrace: datadog } = globals
  if (api?.trace !== undefined) {
    // The active context is that of the call of run(), to which a job without headers does not belong.
    const root = contextOf(new Map())
    const parent = api.propagation?.extract(root, headersOf(job), GETTER) ?? root
    const options = { kind: SPAN_KIND_CONSUMER, attributes: attributesOf(job, group) }
    const work = (span: Span) => endAfter(span, async () => handler(job))
    return api.trace.getTracer('moldau/queue').startActiveSpan(`process ${job.topic}`, options, parent, work)
  }
  if (datadog === undefined) return handler(job)
  const options = {
    childOf: datadog.extract('text_map', headersOf(job)),
    resource: job.topic,
    type: 'worker',
    tags: { ...attributesOf(job, group), 'span.kind': 'consumer' }
  }
  return datadog.scope().activate(null, () => datadog.trace('kafka.consume', options, async () => handler(job)))
}

async function endAfter(span: Span, work: Work): Promise<void> {
  try {
    await work()
  } catch (error) {
    span.setAttribute('error.type', error instanceof Error ? error.name : '_OTHER')
    span.setStatus({ code: STATUS_ERROR, message: errorText(error) })
    throw error
  } finally {
    span.end()
  }
}

/** Propagators ask for names in lower case. Of repeated headers, the last one counts. */
function headersOf({ headers }: Job): Headers {
  return Object.fromEntries(headers.map(({ key, value }) => [key.toLowerCase(), value?.toString() ?? '']))
}

/** The names are those of OpenTelemetry's conventions for messaging, except for the last. */
function attributesOf(job: Job, group: string): object {
  return {
    'messaging.system': 'kafka',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.consumer.group.name': group,
    'messaging.destination.name': job.topic,
    'messaging.destination.partition.id': String(job.partition),
    'messaging.kafka.offset': job.offset,
    'moldau.delivery.count': job.deliveryCount
  }
}

/** OpenTelemetry's immutable Context. Its empty instance is not among the globals. */
function contextOf(values: ReadonlyMap<symbol, unknown>): object {
  const setValue = (key: symbol, value?: unknown): object => contextOf(new Map(values).set(key, value))
  return { getValue: (key: symbol) => values.get(key), setValue, deleteValue: (key: symbol) => setValue(key) }
}
