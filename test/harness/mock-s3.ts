// A small S3 server on loopback, with one bucket in memory. It checks signatures with code of its own, and can
// answer wrongly, which real servers cannot be made to do.
import { createHash, createHmac } from 'node:crypto'
import { once } from 'node:events'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { listen } from './ports.ts'

export const TEST_KEYS = { accessKeyId: 'testkey', secretAccessKey: 'testsecret123' }

export interface SeenRequest {
  readonly method: string
  readonly url: URL
  readonly headers: IncomingMessage['headers']
  readonly body: Buffer
}

export interface MockS3 {
  readonly endpoint: string
  /** By key, with the prefix. */
  readonly objects: Map<string, Buffer>
  /** Secrets by access key. */
  readonly secrets: Map<string, string>
  /** By method; listings count as LIST. */
  readonly requests: Record<string, number>
  pageSize: number
  /** Sees each request first. Returns true if it has dealt with it. */
  intercept: (request: SeenRequest, response: ServerResponse) => boolean
  /** The value for moldau.remote.store. */
  url(prefix?: string): string
  /** The settings of a broker that uses this server. */
  settings(prefix?: string): Record<string, string>
  close(): Promise<void>
}

const BUCKET = 'bucket'

export async function startMockS3(options: { tls?: https.ServerOptions } = {}): Promise<MockS3> {
  const server = options.tls ? https.createServer(options.tls) : http.createServer()
  await listen(server)
  const endpoint = `${options.tls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  const mock: MockS3 = {
    endpoint,
    objects: new Map(),
    secrets: new Map([[TEST_KEYS.accessKeyId, TEST_KEYS.secretAccessKey]]),
    requests: {},
    pageSize: 1000,
    intercept: () => false,
    url: (prefix = 'prefix') => `s3://${BUCKET}/${prefix}?endpoint=${endpoint}`,
    settings: prefix => ({
      'moldau.remote.store': mock.url(prefix),
      'moldau.remote.store.access.key.id': TEST_KEYS.accessKeyId,
      'moldau.remote.store.secret.access.key': TEST_KEYS.secretAccessKey
    }),
    async close() {
      server.close()
      server.closeAllConnections()
      await once(server, 'close')
    }
  }
  server.on('request', (incoming: IncomingMessage, response: ServerResponse) => {
    const pieces: Buffer[] = []
    incoming.on('data', piece => pieces.push(piece))
    incoming.on('end', () => {
      const { method = '', headers } = incoming
      const request = { method, headers, url: new URL(incoming.url ?? '', endpoint), body: Buffer.concat(pieces) }
      const kind = request.url.searchParams.has('list-type') ? 'LIST' : method
      mock.requests[kind] = (mock.requests[kind] ?? 0) + 1
      if (!mock.intercept(request, response)) answer(mock, request, response)
    })
  })
  return mock
}

/** Answers with an error of S3. */
export function refuse(response: ServerResponse, status: number, code: string, more = ''): true {
  response.writeHead(status).end(`<?xml version="1.0"?>\n<Error><Code>${code}</Code>${more}</Error>`)
  return true
}

function answer(mock: MockS3, request: SeenRequest, response: ServerResponse): unknown {
  const { method, url, headers, body } = request
  const wrong = signatureRefusal(mock, request)
  if (wrong !== null) return refuse(response, 403, wrong)
  const [, bucket, ...parts] = url.pathname.split('/').map(decodeURIComponent)
  const key = parts.join('/')
  if (bucket !== BUCKET) return refuse(response, 404, 'NoSuchBucket')
  const hasBody = method === 'PUT' || method === 'POST'
  if (hasBody && headers['content-md5'] !== createHash('md5').update(body).digest('base64'))
    return refuse(response, 400, 'BadDigest')
  if (method === 'GET') return key === '' ? response.end(listing(mock, url)) : send(mock, key, request, response)
  if (method === 'POST') {
    const keys = [...body.toString().matchAll(/<Key>(.*?)<\/Key>/g)]
    if (keys.length > 1000) return refuse(response, 400, 'TooManyKeys')
    for (const [, each] of keys) mock.objects.delete(each!.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(code)))
    return response.end('<DeleteResult xmlns="s3"/>')
  }
  if (method === 'PUT') mock.objects.set(key, body)
  else mock.objects.delete(key)
  return response.writeHead(method === 'PUT' ? 200 : 204).end()
}

function send(mock: MockS3, key: string, { headers }: SeenRequest, response: ServerResponse): unknown {
  const object = mock.objects.get(key)
  if (object === undefined) return refuse(response, 404, 'NoSuchKey')
  const [, first, last = 0] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '')?.map(Number) ?? []
  const bytes = first === undefined ? object : object.subarray(first, last + 1)
  if (first === undefined) return response.end(bytes)
  if (first >= object.length) return refuse(response, 416, 'InvalidRange')
  const range = `bytes ${first}-${first + bytes.length - 1}/${object.length}`
  return response.writeHead(206, { 'content-range': range, 'content-length': bytes.length }).end(bytes)
}

function listing({ objects, pageSize }: MockS3, { searchParams }: URL): string {
  const prefix = searchParams.get('prefix') ?? ''
  const after = searchParams.get('continuation-token')?.slice('+/= &'.length) ?? searchParams.get('start-after') ?? ''
  const inside = [...objects.keys()].filter(key => key.startsWith(prefix))
  const names = inside.map(key => key.slice(0, key.indexOf('/', prefix.length) + 1 || undefined))
  const rest = [...new Set(names)].filter(name => name > after).sort()
  const page = rest.slice(0, pageSize)
  const text = (raw: string) => raw.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll("'", '&#x27;')
  const entries = page.map(name =>
    name.endsWith('/') && name !== prefix
      ? `<CommonPrefixes><Prefix>${text(name)}</Prefix></CommonPrefixes>`
      : `<Contents><Key>${text(name)}</Key><Size>${objects.get(name)!.length}</Size></Contents>`
  )
  const isTruncated = rest.length > page.length
  const token = isTruncated ? `<NextContinuationToken>${text(`+/= &${page.at(-1)}`)}</NextContinuationToken>` : ''
  const head = `<Prefix>${text(prefix)}</Prefix><IsTruncated>${isTruncated}</IsTruncated>${token}`
  return `<ListBucketResult xmlns="s3">${head}${entries.join('')}</ListBucketResult>`
}

function signatureRefusal({ secrets }: MockS3, { method, url, headers }: SeenRequest): string | null {
  const [, accessKey = '', scope = '', signed = '', signature] =
    /Credential=([^/]+)\/([^,]+), SignedHeaders=([^,]+), Signature=(\w+)/.exec(headers.authorization ?? '') ?? []
  const secret = secrets.get(accessKey)
  if (secret === undefined) return 'InvalidAccessKeyId'
  const query = url.search.slice(1).split('&').sort().join('&')
  const lines = signed.split(';').map(name => `${name}:${headers[name]}\n`)
  const canonical = [method, url.pathname, query, lines.join(''), signed, headers['x-amz-content-sha256']].join('\n')
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, createHash('sha256').update(canonical).digest('hex')]
  const expected = [...scope.split('/'), text.join('\n')].reduce(
    (key, part) => createHmac('sha256', key).update(part).digest(),
    Buffer.from(`AWS4${secret}`)
  )
  return expected.toString('hex') === signature ? null : 'SignatureDoesNotMatch'
}
