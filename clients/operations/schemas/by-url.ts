// Calls a schema registry over HTTP. The settings are those of Confluent's Java client. No message has a secret: URLs
// are shown without their login, and a text that cannot be parsed is never quoted.
import type { Agent, IncomingMessage } from 'node:http'
import type { Properties } from '../../../broker/config/security-properties.ts'
import type {
  CallRegistry,
  RegistryRequest,
  RegistryResponse
} from '../../../broker/features/schemas/registry/calls.ts'
import { systemCode } from '../../../broker/net/network.ts'
import { type ClientTls, connectTlsTo, tlsReason } from '../../../broker/net/tls.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { pause } from '../../cluster/pause.ts'

const PREFIX = 'schema.registry.'
export const REGISTRY_URL = `${PREFIX}url`
export const USER_INFO = 'basic.auth.user.info'
export const TOKEN = 'bearer.auth.token'
const TIMEOUT = 'http.read.timeout.ms'

const TIMEOUT_MS = 15_000
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024
/** The pauses before all URLs are tried again, after a registry has answered that it is busy. */
const PAUSES_MS = [250, 1000]
const BUSY = [408, 429, 500, 502, 503, 504]
const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'
/** After these errors, the request has certainly not arrived. */
const NOT_CONNECTED: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'no process listens there',
  ENOTFOUND: 'the name of the host is unknown',
  EAI_AGAIN: 'the name of the host cannot be resolved',
  EHOSTUNREACH: 'the host cannot be reached',
  ENETUNREACH: 'the network cannot be reached'
}

export interface OutsideRegistry {
  readonly call: CallRegistry
  /** The URLs, without their logins. */
  readonly name: string
}

interface Server {
  /** Without a login, and without a slash at its end. */
  readonly base: string
  readonly headers: Readonly<Record<string, string>>
  readonly agent: Agent
  readonly timeoutMs: number
}

/** Sends nothing yet. Throws ERR_CONFIG with `origin`, which names the flag or file that has the URL. */
export async function registryAt(properties: Properties, origin: string): Promise<OutsideRegistry> {
  try {
    const servers: Server[] = []
    for (const url of urlsOf(properties.get(REGISTRY_URL) ?? '')) servers.push(await serverAt(url, properties))
    return { call: request => callAny(servers, request), name: servers.map(each => each.base).join(',') }
  } catch (error) {
    throw isFailure(error, 'ERR_CONFIG') ? new MoldauError('ERR_CONFIG', `${origin}: ${error.message}`) : error
  }
}

function refuse(why: string): never {
  throw new MoldauError('ERR_CONFIG', why)
}

function urlsOf(list: string): readonly URL[] {
  return list
    .replace(/,\s*$/, '')
    .split(',')
    .map(text => {
      const url = /^\s*https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : null
      // A password with / ? or # ends the host early, and would be shown as a part of the path.
      if (url !== null && !url.pathname.includes('@') && url.search === '' && url.hash === '') return url
      const advice = list.includes('@') ? `; percent-encode the password, or put it into ${USER_INFO}` : ''
      return refuse(`expected the URL of a schema registry, such as http://localhost:8081${advice}`)
    })
}

const settingOf = (properties: Properties, name: string): string | undefined =>
  properties.get(PREFIX + name) || properties.get(name) || undefined

async function serverAt(url: URL, properties: Properties): Promise<Server> {
  const timeout = settingOf(properties, TIMEOUT) ?? String(TIMEOUT_MS)
  if (!/^[1-9]\d{0,8}$/.test(timeout)) refuse(`${TIMEOUT} is not a number of milliseconds`)
  const headers = Object.entries({
    authorization: authorizationOf(url, properties),
    'target-sr-cluster': settingOf(properties, 'bearer.auth.logical.cluster'),
    'confluent-identity-pool-id': settingOf(properties, 'bearer.auth.identity.pool.id')
  }).flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]))
  if (headers.some(([, value]) => /[^ -~]/.test(value))) refuse('the settings bearer.auth.* must be one line of ASCII')
  const agent = new (httpFor(url.protocol).Agent)({ keepAlive: true })
  const tls = url.protocol === 'https:' ? await tlsOf(properties) : null
  if (tls !== null) {
    const host = url.hostname.replace(/^\[|\]$/g, '')
    Object.assign(agent, { createConnection: () => connectTlsTo(host, Number(url.port || 443), tls) })
  }
  const base = `${url.origin}${url.pathname.replace(/\/+$/, '')}`
  return { base, headers: Object.fromEntries(headers), agent, timeoutMs: Number(timeout) }
}

function httpFor(protocol: string) {
  return protocol === 'https:' ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
}

function authorizationOf(url: URL, properties: Properties): string | undefined {
  const basic = (login: string): string => `Basic ${Buffer.from(login).toString('base64')}`
  const { unescape: decoded } = process.getBuiltinModule('node:querystring')
  if (url.username !== '' || url.password !== '') return basic(decoded(`${url.username}:${url.password}`))
  const login = settingOf(properties, USER_INFO)
  const token = settingOf(properties, TOKEN)
  if (login !== undefined && token !== undefined) refuse(`${USER_INFO} and ${TOKEN} are both set; remove one of them`)
  if (login !== undefined) return login.includes(':') ? basic(login) : refuse(`${USER_INFO} must be USER:PASSWORD`)
  return token === undefined ? undefined : `Bearer ${token}`
}

/** The brokers' `ssl.` settings do not count, so that the key of a client is shown only where it was meant to be. */
async function tlsOf(properties: Properties): Promise<ClientTls | null> {
  const own = [...properties].filter(([name]) => name.startsWith(`${PREFIX}ssl.`))
  if (own.length === 0) return null
  const { loadTlsMaterial, readTlsSources } = await import('../../../broker/security/tls/material.ts')
  const { NodeFiles } = await import('../../../storage/files/files-node.ts')
  const renamed = new Map(own.map(([name, value]) => [name.slice(PREFIX.length), value]))
  return await loadTlsMaterial(await readTlsSources(renamed, new NodeFiles()))
}

/** Tries the servers in turn, and moves the one that answers to the front. */
async function callAny(servers: Server[], request: RegistryRequest): Promise<RegistryResponse> {
  // A second deletion of `latest` would delete another version.
  const mayRepeat = request.method !== 'DELETE'
  for (let round = 0; ; round++) {
    const reasons: string[] = []
    let busy: RegistryResponse | null = null
    for (const server of [...servers]) {
      const result = await attempt(server, request, mayRepeat)
      if ('reason' in result) {
        reasons.push(`${server.base}: ${result.reason}`)
        if (result.mayHaveArrived && !mayRepeat) break
      } else if (mayRepeat && BUSY.includes(result.status)) busy = result
      else {
        servers.unshift(...servers.splice(servers.indexOf(server), 1))
        return result
      }
    }
    if (busy === null) throw new MoldauError('ERR_DISCONNECTED', `the schema registry at ${reasons.join('; ')}`)
    if (round === PAUSES_MS.length) return busy
    await pause(PAUSES_MS[round]!)
  }
}

interface Miss {
  readonly reason: string
  readonly mayHaveArrived: boolean
}

async function attempt(server: Server, request: RegistryRequest, mayRepeat: boolean): Promise<RegistryResponse | Miss> {
  const { method, url, body } = request
  const base = new URL(server.base)
  const signal = AbortSignal.timeout(server.timeoutMs)
  const headers = {
    accept: `${MEDIA_TYPE}, application/json`,
    'user-agent': 'moldau',
    ...(body !== '' && { 'content-type': MEDIA_TYPE }),
    ...server.headers
  }
  const path = base.pathname.replace(/\/$/, '') + url
  const sent = httpFor(base.protocol).request(base, { method, path, headers, signal, agent: server.agent })
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      sent.on('response', resolve).on('error', reject).end(body)
    })
    return explained(server, { status: response.statusCode ?? 0, body: await bodyOf(response) })
  } catch (error) {
    if (signal.aborted) return { reason: `no response within ${server.timeoutMs} ms`, mayHaveArrived: true }
    const code = systemCode(error) ?? ''
    // The server has closed a connection that was idle.
    if (sent.reusedSocket && code === 'ECONNRESET' && mayRepeat) return await attempt(server, request, mayRepeat)
    return { reason: reasonOf(error as Error, code), mayHaveArrived: NOT_CONNECTED[code] === undefined }
  }
}

async function bodyOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > RESPONSE_BYTES_MAX) throw new Error(`the response has more than ${RESPONSE_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

/** Replaces the answers that do not come from the routes of a registry. A refusal of a login may repeat the login. */
function explained({ base, headers }: Server, response: RegistryResponse): RegistryResponse {
  const { status, body } = response
  const saying = (what: string, code = status): RegistryResponse => {
    return {
      status: code,
      body: JSON.stringify({ error_code: code, message: `the schema registry at ${base} ${what}` })
    }
  }
  if (status === 401) {
    return saying(
      headers.authorization ? 'has rejected the credentials' : `needs credentials; set ${USER_INFO} or ${TOKEN}`
    )
  }
  if (status >= 300 && status < 400) return saying('responds with a redirect, which is not followed; use the final URL')
  if (status < 400 || /^\s*\{.*"error_code"/s.test(body)) return response
  // The 404 of another web server must not be taken for a missing subject.
  if (status === 404) return saying('responds with the status 404, and not as a registry does; check the URL', 421)
  return saying(`responds with the status ${status}`)
}

function reasonOf(error: Error, code: string): string {
  if (/SELF_SIGNED|^UNABLE_TO_/.test(code)) {
    return `${tlsReason(error)}; ${PREFIX}ssl.truststore.location must contain the registry's CA certificate`
  }
  if (code === 'EPROTO' || code === 'ERR_SSL_WRONG_VERSION_NUMBER') return 'it does not speak TLS; try http://'
  if (code === 'ECONNRESET' || code.startsWith('HPE_'))
    return 'it does not respond in HTTP; check the port, and https://'
  return NOT_CONNECTED[code] ?? (tlsReason(error) || code)
}
