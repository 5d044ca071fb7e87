// Signs the requests for one bucket, repeats those that may succeed later, and says why the others have failed.
import { createHash } from 'node:crypto'
import aws4 from 'aws4'
import { backoffMs } from '../../../protocol/backoff.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { pause } from '../../files/pause.ts'
import { Turns } from '../../files/turns.ts'
import type { S3Address } from '../address.ts'
import { type Call, type CallOptions, storeFailure } from '../calls.ts'
import { type CredentialOptions, type Credentials, findCredentials } from './credential-sources.ts'
import { RenewedCredentials } from './credentials.ts'
import { type Authorities, type HttpAnswer, HttpClient, slicesOf } from './http-client.ts'
import { DEFAULT_REGION, locationOf, regionIn } from './location.ts'
import { textOf } from './xml.ts'

export interface S3Options extends CallOptions, CredentialOptions {
  readonly random: { below(limit: number): number }
  readonly authorities: Authorities
  /** The algorithm of server-side encryption, and the id of its key. Empty for those of the bucket. */
  readonly encryption: { readonly algorithm: string; readonly keyId: string }
  /** Called for each request that is repeated. */
  readonly onRetry?: () => void
}

export interface S3Request<T> {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** With the prefix. Absent for a request to the bucket. */
  readonly key?: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: readonly Buffer[]
  readonly into?: Buffer | undefined
  /** Returns undefined for an answer that is a refusal. `code` is S3's error code, or empty. */
  read(answer: HttpAnswer, code: string): T | undefined
}

const ATTEMPTS = 5
const FIRST_PAUSE_MS = 50
const PAUSE_MS_MAX = 4000
/** The part of its time limit for which a throttled request pauses. Meanwhile it takes the place of other requests. */
const THROTTLED_PART = 1 / 4
const ANSWER_BYTES_MAX = 2 ** 30
/** Hashing this takes about a tenth of a millisecond. */
const HASH_BYTES = 64 * 1024
const CREDENTIALS_SILENCE_MS = 5000
const PASSING_STATUSES = [307, 408]
const BUSY_CODES = /^(SlowDown|Throttl|RequestThrottled|RequestLimitExceeded|TooManyRequests)/
const PASSING_CODES =
  /^(RequestTimeout|ServiceUnavailable|InternalError|OperationAborted|BadDigest|IncompleteBody|ClientDisconnect)$/
const EXPIRED = /^(ExpiredToken|TokenRefreshRequired|InvalidToken)/

/** A failure after which the request is repeated. */
export function passingFailure(why: string): MoldauError {
  return new MoldauError('ERR_DISCONNECTED', why)
}

/** The server works, but wants fewer requests. So the request is repeated for longer. */
class Throttled extends MoldauError {
  readonly retryAfterMs: number

  constructor(why: string, retryAfterMs = 0) {
    super('ERR_DISCONNECTED', why)
    this.retryAfterMs = retryAfterMs
  }
}

/** For an error code of S3 that comes without a status of its own. */
export function failureOfCode(code: string, why: string): MoldauError {
  if (BUSY_CODES.test(code)) return new Throttled(why)
  return PASSING_CODES.test(code) ? passingFailure(why) : storeFailure(why)
}

export class BucketClient {
  readonly #address: S3Address
  readonly #o: S3Options
  readonly #http: HttpClient
  readonly #publicHttp: HttpClient
  readonly #credentials: RenewedCredentials
  readonly #closing = new AbortController()
  readonly #hashing = new Turns()
  #region: string
  /** How far the server's clock is ahead. */
  #skewMs = 0

  constructor(address: S3Address, options: S3Options) {
    this.#address = address
    this.#o = options
    this.#region = address.region ?? DEFAULT_REGION
    this.#http = new HttpClient(options.clock, options.authorities)
    this.#publicHttp = new HttpClient(options.clock)
    this.#credentials = new RenewedCredentials({ nowMs: () => this.#nowMs() }, () => this.#findCredentials())
  }

  async send<T>(request: S3Request<T>, call: Call): Promise<T> {
    const { body } = request
    const headers = { ...request.headers, ...(body && (await this.#hashing.run('', () => this.#describe(body, call)))) }
    for (let attempt = 1, failures = 0, pausedMs = 0; ; attempt++) {
      let pauseMs: number
      try {
        return await this.#attempt({ ...request, headers }, call)
      } catch (error) {
        if (!isFailure(error, 'ERR_DISCONNECTED')) throw error
        const isThrottled = error instanceof Throttled
        const usualMs = backoffMs(attempt, FIRST_PAUSE_MS, PAUSE_MS_MAX)
        pauseMs = Math.max(isThrottled ? error.retryAfterMs : 0, usualMs / 2) + this.#o.random.below(usualMs)
        pausedMs += pauseMs
        if (isThrottled ? pausedMs > THROTTLED_PART * this.#o.timeoutMs : ++failures === ATTEMPTS) throw error
        call.lastCause = error.message
      }
      call.signal.throwIfAborted()
      await pause(this.#o.clock, pauseMs, call.signal)
      call.signal.throwIfAborted()
      this.#o.onRetry?.()
    }
  }

  close(): void {
    this.#closing.abort(new MoldauError('ERR_CLOSED', 'the object store was closed'))
    this.#http.close()
    this.#publicHttp.close()
  }

  async #attempt<T>(request: S3Request<T>, { signal }: Call): Promise<T> {
    const credentials = await this.#credentials.get()
    const { method, key, query, body = [] } = request
    const region = this.#region
    const { origin, base } = locationOf(this.#address, region)
    const place = key === undefined ? base || '/' : `${base}/${key.split('/').map(encoded).join('/')}`
    const parameters = Object.entries(query ?? {}).map(([name, value]) => `${name}=${encoded(value)}`)
    const unsigned = {
      ...request.headers,
      'user-agent': 'moldau',
      'x-amz-date': new Date(this.#nowMs()).toISOString().replace(/[:-]|\.\d+/g, '')
    }
    const path = query === undefined ? place : `${place}?${parameters.join('&')}`
    const toSign = { service: 's3', region, method, host: new URL(origin).host, path, headers: unsigned }
    const headers = aws4.sign(toSign, credentials as aws4.Credentials).headers as Record<string, string>
    const limits = { silenceMs: Math.ceil(this.#o.timeoutMs / 3), answerBytesMax: ANSWER_BYTES_MAX, signal }
    const answer = await this.#http.send({ method, origin, path, headers, body, into: request.into, ...limits })
    const xml = (): string => answer.body.toString('utf8', 0, 8192)
    const result = request.read(answer, answer.status < 300 ? '' : textOf(xml(), 'Code'))
    // A server that has already sent the status 200 puts its error into the body.
    if (result === undefined) throw this.#refusalOf(answer, xml(), credentials, region)
    return result
  }

  /** Also learns from the answer what the next attempt must do differently. */
  #refusalOf({ status, headers }: HttpAnswer, xml: string, credentials: Credentials, usedRegion: string): MoldauError {
    const code = textOf(xml, 'Code')
    const said = withoutSecrets(`${status} ${[code, textOf(xml, 'Message')].filter(Boolean).join(': ')}`, credentials)
    const region = String(headers['x-amz-bucket-region'] ?? (textOf(xml, 'Region') || regionIn(headers.location)))
    const isMisdirected = [301, 307, 400].includes(status) && /^[\w-]{1,64}$/.test(region) && region !== usedRegion
    if (isMisdirected) {
      const why = `the bucket is in the region ${region}, not in ${usedRegion}`
      if (this.#address.region !== undefined) return storeFailure(`${why}; set moldau.remote.store.region`)
      this.#region = region
      return passingFailure(why)
    }
    if (code === 'RequestTimeTooSkewed') {
      this.#skewMs = Date.parse(headers.date ?? '') - this.#o.clock.nowMs() || 0
      return passingFailure(`the clocks of this machine and of the server differ (${said})`)
    }
    if (status === 403 || EXPIRED.test(code)) this.#credentials.forget(credentials)
    if (EXPIRED.test(code)) return passingFailure(`the token from ${credentials.source} is not valid (${said})`)
    const retryAfterMs = retryAfterMsOf(headers)
    if (status === 429 || BUSY_CODES.test(code) || (status === 503 && retryAfterMs > 0))
      return new Throttled(said, retryAfterMs)
    // 501 says that the server does not know the request.
    const isServerError = status >= 500 && status !== 501
    if (isServerError || PASSING_STATUSES.includes(status) || PASSING_CODES.test(code)) return passingFailure(said)
    const causes: Record<string, string> = {
      NoSuchBucket: `the bucket ${this.#address.bucket} does not exist`,
      InvalidAccessKeyId: `the server does not know the access key from ${credentials.source}`,
      SignatureDoesNotMatch: `the secret is wrong for the access key from ${credentials.source}`,
      AccessDenied: `access is denied to the key from ${credentials.source}, which needs s3:PutObject, s3:GetObject, s3:DeleteObject and s3:ListBucket`,
      '': 'the response is not that of an S3 server; check the endpoint'
    }
    return storeFailure(Object.hasOwn(causes, code) ? `${causes[code]} (${said})` : said)
  }

  /** The signature covers the MD5 and the server checks it, so the body needs no second hash. One body is hashed at a
   *  time, in slices, so that the event loop is never held up. */
  async #describe(body: readonly Buffer[], { signal }: Call): Promise<Record<string, string>> {
    const hash = createHash('md5')
    let length = 0
    let sinceTurn = 0
    for (const slice of slicesOf(body, HASH_BYTES)) {
      if (sinceTurn >= HASH_BYTES) {
        await new Promise<void>(resolve => this.#o.clock.endOfTurn(resolve))
        signal.throwIfAborted()
        sinceTurn = 0
      }
      hash.update(slice)
      length += slice.length
      sinceTurn += slice.length
    }
    return {
      'content-length': String(length),
      'content-md5': hash.digest('base64'),
      'x-amz-content-sha256': 'UNSIGNED-PAYLOAD'
    }
  }

  #findCredentials(): Promise<Credentials> {
    const { origin: own } = new URL(this.#address.endpoint ?? locationOf(this.#address, this.#region).origin)
    return findCredentials({
      ...this.#o,
      region: this.#region,
      ask: (method, { origin, pathname, search }, headers, text = '') => {
        const http = origin === own || this.#o.env.AWS_CA_BUNDLE ? this.#http : this.#publicHttp
        const body = Buffer.from(text)
        const limits = { silenceMs: CREDENTIALS_SILENCE_MS, answerBytesMax: 65_536, signal: this.#closing.signal }
        const all = { ...headers, ...(method !== 'GET' && { 'content-length': String(body.length) }) }
        return http.send({ method, origin, path: pathname + search, headers: all, body: [body], ...limits })
      }
    })
  }

  #nowMs(): number {
    return this.#o.clock.nowMs() + this.#skewMs
  }
}

/** Retry-After has seconds, or a date on the server's clock. */
function retryAfterMsOf({ 'retry-after': text = '', date = '' }: HttpAnswer['headers']): number {
  return /^[\d.]+$/.test(text) ? 1000 * Number(text) || 0 : Date.parse(text) - Date.parse(date) || 0
}

function encoded(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, each => `%${each.charCodeAt(0).toString(16).toUpperCase()}`)
}

/** One short line. Some servers repeat parts of the request. A very short key would also match ordinary words. */
function withoutSecrets(text: string, { accessKeyId, secretAccessKey, sessionToken }: Credentials): string {
  const secrets = [sessionToken, secretAccessKey, accessKeyId].filter((each): each is string => (each?.length ?? 0) > 5)
  const hidden = secrets.reduce((rest, secret) => rest.replaceAll(secret, '[hidden]'), text)
  return hidden
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .slice(0, 200)
    .trim()
}
