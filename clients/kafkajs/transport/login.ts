// The SASL login of one connection. Plug-ins wrap the errors that they get, so it is the broker's response that decides
// whether a failure is a refusal, and not the class of the error.
import type { Logger } from 'kafkajs'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { commonVersion } from '../../../protocol/offers.ts'
import { withBigint } from '../../cluster/bigints.ts'
import { isTransient, ResponseError } from '../../cluster/errors.ts'
import { type Address, type Login, type LoginChannel, messageOf, type Send } from '../../cluster/transport.ts'
import type { Failure } from '../errors.ts'
import { errorOf, kafkajsErrorOf, nonRetriable } from '../errors.ts'
import { AuthenticationError } from '../hooks/stock.ts'
import { type Sasl, saslClientOf } from './mechanisms.ts'

const AUTHENTICATE = withBigint(saslAuthenticate, 'sessionLifetimeMs')

const refusalOf = (cause: Error): Error => new MoldauError('ERR_AUTHENTICATION', cause.message, { cause })

export class SaslLogin implements Login {
  readonly #sasl: Sasl
  readonly #address: Address
  readonly #logger: Logger
  readonly #thresholdMs: number
  /** On the wall clock, which also advances while the machine sleeps. */
  #dueMs = Number.POSITIVE_INFINITY

  /** The login is repeated `thresholdMs` before its session ends. */
  constructor(sasl: Sasl, address: Address, logger: Logger, thresholdMs: number) {
    this.#sasl = sasl
    this.#address = address
    this.#logger = logger
    this.#thresholdMs = thresholdMs
  }

  isDue(): boolean {
    return Date.now() >= this.#dueMs
  }

  async run(send: Send, { offers, exchangeRaw }: LoginChannel): Promise<void> {
    const mechanism = String(this.#sasl.mechanism).toUpperCase()
    const version = commonVersion(AUTHENTICATE, 0, 1, offers)
    const handshake = await send(saslHandshake, version === null ? 0 : 1, { mechanism })
    if (handshake.errorCode !== ErrorCode.NONE) throw new ResponseError(handshake.errorCode, `SASL ${mechanism}`)
    let code: number = ErrorCode.NONE
    const exchange = async (authBytes: Buffer): Promise<Buffer> => {
      if (version === null) return await exchangeRaw(authBytes)
      const sentMs = Date.now()
      const response = await send(AUTHENTICATE, version, { authBytes })
      code = response.errorCode
      if (code) throw Object.assign(errorOf(code), response.errorMessage && { message: response.errorMessage })
      const lifetimeMs = Number(response.sessionLifetimeMs) || Number.POSITIVE_INFINITY
      this.#dueMs = sentMs + Math.max(lifetimeMs - this.#thresholdMs, lifetimeMs / 2)
      return response.authBytes
    }
    try {
      await saslClientOf(this.#sasl, mechanism, this.#address, this.#logger, AuthenticationError)(exchange)
    } catch (error) {
      throw this.#failureOf(error, code, mechanism)
    }
  }

  #failureOf(error: unknown, code: number, mechanism: string): unknown {
    if (isTransient(code)) return new ResponseError(code, `SASL ${mechanism}`)
    const isPlugIn = Boolean(this.#sasl.authenticationProvider)
    if (code === ErrorCode.NONE && !isFailure(error, 'ERR_AUTHENTICATION'))
      return (error as Failure | undefined)?.retriable === false ? refusalOf(error as Failure) : error
    if (isPlugIn) {
      const own = kafkajsErrorOf(error)
      return refusalOf(own.retriable === false ? own : nonRetriable(own))
    }
    // Applications compare the beginning of this message.
    const name = mechanism.replace('-SHA-', ' SHA').replace('AWS', 'AWS-IAM')
    return refusalOf(new AuthenticationError(`SASL ${name} authentication failed: ${messageOf(error)}`))
  }
}
