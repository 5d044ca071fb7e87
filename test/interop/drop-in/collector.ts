// A mock of Datadog's agent and of Sentry's server, which gives their spans one form. /spans takes that form as JSON.
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { unpack } from 'msgpackr'
import { listen } from '../../harness/ports.ts'

export interface Span {
  /** 16 hexadecimal digits. */
  readonly id: string
  readonly parent: string | undefined
  readonly links: readonly string[]
  readonly name: string
  readonly failed: boolean
  readonly details: Readonly<Record<string, unknown>>
}

interface DatadogSpan extends Record<'name' | 'resource' | 'service' | 'type', string> {
  readonly span_id: bigint
  readonly parent_id: bigint
  readonly error: number
  readonly meta: Record<string, string>
  readonly metrics: object
}

interface SentrySpan extends Record<'span_id' | 'parent_span_id' | 'name' | 'status', string> {
  readonly links?: { span_id: string }[]
  readonly attributes: Record<string, { value: unknown }>
}

const hex = (id: bigint): string => id.toString(16).padStart(16, '0')

function ofDatadog({ span_id, parent_id, name, error, meta, metrics, resource, service, type }: DatadogSpan): Span {
  const links: { span_id: string }[] = JSON.parse(meta['_dd.span_links'] ?? '[]')
  return {
    id: hex(span_id),
    parent: hex(parent_id),
    links: links.map(link => link.span_id),
    name,
    failed: error !== 0,
    details: { ...meta, ...metrics, resource, service, type }
  }
}

function ofSentry({ span_id, parent_span_id, links = [], name, status, attributes }: SentrySpan): Span {
  return {
    id: span_id,
    parent: parent_span_id,
    links: links.map(link => link.span_id),
    name,
    failed: status !== 'ok',
    details: Object.fromEntries(Object.entries(attributes).map(([key, { value }]) => [key, value]))
  }
}

function spansIn(path: string, body: Buffer): Span[] {
  if (path === '/spans') return JSON.parse(body.toString())
  if (path === '/v0.4/traces') return unpack(body).flat().map(ofDatadog)
  if (!path.startsWith('/api/1/envelope')) return []
  const lines = body.toString().trim().split('\n')
  return lines.flatMap(line => JSON.parse(line).items ?? []).map(ofSentry)
}

/** Returns the output of `program`, and the spans that it has sent to the address. */
export async function collect(program: (address: string) => Promise<string>): Promise<[string, Span[]]> {
  const requests: [string, Buffer][] = []
  const server = createServer((request, response) => {
    const keep = (body: Buffer): void => {
      requests.push([request.url!, request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body])
      response.end('{}')
    }
    buffer(request).then(keep, () => response.destroy())
  })
  const port = await listen(server)
  try {
    const output = await program(`127.0.0.1:${port}`)
    return [output, requests.flatMap(each => spansIn(...each))]
  } finally {
    server.close().closeAllConnections()
  }
}
