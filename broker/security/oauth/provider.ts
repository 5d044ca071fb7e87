// Reads a document of an identity provider, from a `file:`, `http:` or `https:` URL.
import { fileURLToPath } from 'node:url'
import { MoldauError } from '../../../protocol/failure.ts'
import {
  type FileReader,
  failSetting,
  type Properties,
  readNamedFile,
  valueIn
} from '../../config/security-properties.ts'
import type { BrokerKey } from '../../config/settings/table.ts'

const TIMEOUT_MS = 5000
const DOCUMENT_BYTES_MAX = 1024 * 1024

export class ProviderEndpoint {
  readonly #key: string
  readonly #url: URL
  readonly #files: FileReader
  readonly #timeoutMs: number

  /** `key` is the setting that contains the URL. Throws ERR_CONFIG. */
  constructor(properties: Properties, key: BrokerKey, files: FileReader) {
    const text = properties.get(key) ?? ''
    if (!/^(https?:\/\/[^/@]+(\/|$)|file:(\/\/)?\/[^/])/i.test(text) || !URL.canParse(text)) {
      failSetting(`${key}: expected https://HOST/PATH, http://HOST/PATH or file:///PATH, without a user name`)
    }
    this.#key = key
    this.#url = new URL(text)
    this.#files = files
    this.#timeoutMs =
      (valueIn(properties, 'sasl.login.connect.timeout.ms') ?? TIMEOUT_MS) +
      (valueIn(properties, 'sasl.login.read.timeout.ms') ?? TIMEOUT_MS)
  }

  get isFile(): boolean {
    return this.#url.protocol === 'file:'
  }

  /** Rejects with ERR_CONFIG. Redirects are not followed, so secrets go only to the configured host. */
  async read(request: RequestInit = {}): Promise<string> {
    if (this.isFile) return (await readNamedFile(this.#files, this.#key, fileURLToPath(this.#url))).toString()
    try {
      const signal = AbortSignal.timeout(this.#timeoutMs)
      const response = await fetch(this.#url, { ...request, redirect: 'error', signal })
      const chunks: Uint8Array[] = []
      let bytes = 0
      for await (const chunk of response.body ?? []) {
        bytes += chunk.length
        if (bytes > DOCUMENT_BYTES_MAX) throw new Error(`the response has more than ${DOCUMENT_BYTES_MAX} bytes`)
        chunks.push(chunk)
      }
      if (!response.ok) throw new Error(`HTTP status ${response.status}`)
      return Buffer.concat(chunks).toString()
    } catch (error) {
      const { message, cause } = error as Error
      throw this.failure(cause instanceof Error ? cause.message : message)
    }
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
