// The errors of the REST interface. Codes and first sentences are Confluent's, because programs compare them.
import type { RegistryResponse } from './calls.ts'

export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  /** The HTTP status, followed by two more digits for an error of the registry itself. */
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }

  get response(): RegistryResponse {
    const status = this.code < 1000 ? this.code : Math.floor(this.code / 100)
    return { status, body: JSON.stringify({ error_code: this.code, message: this.message }) }
  }
}

export const INVALID_SCHEMA = 42201
export const TOO_LARGE = 42209

const withCode = (code: number) => (message: string) => new RegistryError(code, message)

export const forbidden = withCode(40301)
export const incompatible = withCode(40901)
export const invalidSchema = withCode(INVALID_SCHEMA)
export const notPermitted = withCode(42205)
export const tooLarge = withCode(TOO_LARGE)
export const storeFailed = withCode(50001)
export const timedOut = withCode(50002)

export const CANNOT_LOG_IN = 'The registry cannot authenticate to the inter-broker listener'

export const noSubject = (subject: string): RegistryError => new RegistryError(40401, `Subject '${subject}' not found.`)
export const noVersion = (version: number): RegistryError => new RegistryError(40402, `Version ${version} not found.`)
export const noSchema = (id?: number | string): RegistryError =>
  new RegistryError(40403, id === undefined ? 'Schema not found' : `Schema ${id} not found`)
