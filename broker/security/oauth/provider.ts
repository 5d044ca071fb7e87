// Reads a document of an identity provider, from a `file:`, `http:` or `https:` URL.
import type { IncomingMessage, RequestOptions } from 'node:http'
import { fileURLToPath, urlToHttpOptions } from 'node:url'
import { escapeControls } from '../../../protocol/control-characters.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import {
  type FileReader,
  failSetting,
  type Properties,
  readNamedFile,
  valueIn
} from '../../config/security-properties.ts'
import type { BrokerKey } from '../../config/settings/table.ts'
import { decodeText } from '../../config/sources/file-text.ts'
import { systemCode } from '../../net/network.ts'
import { type ClientTls, connectTlsTo, isTlsRefusal, tlsReason } from '../../net/tls.ts'
import type { LoginModule } from '../sasl/jaas.ts'
import { loadTlsMaterial, readTlsSources } from '../tls/material.ts'
import { ProviderOutage } from './provider-outage.ts'

export interface ProviderRequest {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string
}

const HTTPS_PORT = 443
const TIMEOUT_MS = 5000
const DOCUMENT_BYTES_MAX = 1024 * 1024
const EXPLANATION_MAX = 300
/** Besides the server errors: Request Timeout and Too Many Requests. */
const TRANSIENT_STATUSES = [408, 429]

export class ProviderEndpoint {
  readonly #key: string
  readonly #url: URL
  readonly #files: FileReader
  readonly #timeoutMs: number
  readonly #tlsOptions: Properties

  /**
   * `key` is the setting that contains the URL. The `ssl.` options of `jaas` apply to the connections to the provider
   * (KIP-768), and the `ssl.` settings of the listener do not. Throws ERR_CONFIG.
   */
  constructor(properties: Properties, key: BrokerKey, jaas: LoginModule['options'], files: FileReader) {
    const text = properties.get(key) ?? ''
    if (!/^(https?:\/\/[^/@]+(\/|$)|file:(\/\/)?\/[^/])/i.test(text) || !URL.canParse(text)) {
      failSetting(`${key}: expected https://HOST/PATH, http://HOST/PATH or file:///PATH, without a user name`)
    }
    this.#key = key
    this.#url = new URL(text)
    this.#files = files
    this.#tlsOptions = new Map([...jaas].filter(([name]) => name.startsWith('ssl.')))
    this.#timeoutMs =
      (valueIn(properties, 'sasl.login.connect.timeout.ms') ?? TIMEOUT_MS) +
      (valueIn(properties, 'sasl.login.read.timeout.ms') ?? TIMEOUT_MS)
  }

  get isFile(): boolean {
    return this.#url.protocol === 'file:'
  }

  /** Reads the stores that the JAAS entry names. Returns null if none are used. Rejects with ERR_CONFIG. */
  async loadTls(): Promise<ClientTls | null> {
    if (this.#url.protocol !== 'https:' || this.#tlsOptions.size === 0) return null
    try {
      return await loadTlsMaterial(await readTlsSources(this.#tlsOptions, this.#files))
    } catch (error) {
      if (!isFailure(error, 'ERR_CONFIG')) throw error
      throw this.failure(`in the JAAS entry, ${error.message}`)
    }
  }

  /** Rejects with ERR_CONFIG. Redirects are not followed, so secrets go only to the configured host. */
  async read(request: ProviderRequest = {}): Promise<string> {
    if (this.isFile) {
      const path = fileURLToPath(this.#url)
      return decodeText(await readNamedFile(this.#files, this.#key, path), path)
    }
    const tls = await this.loadTls()
    const signal = AbortSignal.timeout(this.#timeoutMs)
    let status = 0
    try {
      const response = await this.#send(request, tls, signal)
      status = response.statusCode ?? 0
      return await bodyOf(response)
    } catch (error) {
      const failure = this.failure(
        signal.aborted ? `no response within ${this.#timeoutMs} ms` : reasonOf(error as Error)
      )
      const isRefused = status >= 300 && status < 500 && !TRANSIENT_STATUSES.includes(status)
      throw isRefused || isTlsRefusal(error) ? failure : new ProviderOutage(failure.message)
    }
  }

  #send(
    { method = 'GET', headers, body }: ProviderRequest,
    tls: ClientTls | null,
    signal: AbortSignal
  ): Promise<IncomingMessage> {
    const { hostname, port } = urlToHttpOptions(this.#url)
    const options: RequestOptions = {
      method,
      signal,
      // Some gateways refuse a request without a user agent.
      headers: { accept: 'application/json', 'user-agent': 'moldau', connection: 'close', ...headers },
      ...(tls && {
        defaultPort: HTTPS_PORT,
        createConnection: () => connectTlsTo(hostname ?? '', Number(port ?? HTTPS_PORT), tls)
      })
    }
    const { request } =
      this.#url.protocol === 'https:' ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
    return new Promise((resolve, reject) => request(this.#url, options, resolve).on('error', reject).end(body))
  }

  /** The error does not quote the text, which may contain a token. */
  parse(text: string): Record<string, unknown> {
    try {
      return { ...JSON.parse(text.trim()) }
    } catch {
      throw this.failure('the document is not JSON')
    }
  }

  failure(reason: string): MoldauError {
    return new MoldauError('ERR_CONFIG', `${this.#key}: ${reason}`)
  }
}

async function bodyOf(response: IncomingMessage): Promise<string> {
  const status = response.statusCode ?? 0
  if (status < 300) return await textOf(response)
  if (status >= 400) throw new Error(`HTTP status ${status}${await explanationOf(response)}`)
  response.destroy()
  throw new Error(`HTTP status ${status}; redirects are not followed, so set the final address`)
}

/** Quotes only the fields of RFC 6749, section 5.2. Any other text may repeat the request with its credentials. */
async function explanationOf(response: IncomingMessage): Promise<string> {
  const document = await textOf(response)
    .then(JSON.parse)
    .catch(() => null)
  const text = [document?.error, document?.error_description].filter(each => typeof each === 'string').join(': ')
  return text && ` (${escapeControls(text.slice(0, EXPLANATION_MAX))})`
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    if (bytes > DOCUMENT_BYTES_MAX) throw new Error(`the response has more than ${DOCUMENT_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}

/** An error for several addresses of one host has a code, but no message. */
function reasonOf(error: Error): string {
  const code = systemCode(error) ?? ''
  const advice = /SELF_SIGNED|^UNABLE_TO_/.test(code)
    ? "; the option ssl.truststore.location of the JAAS entry must contain the provider's CA certificate"
    : ''
  return (tlsReason(error) || code) + advice
}
