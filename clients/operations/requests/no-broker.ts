// Explains why no broker could be reached, with one reason for each address.
import type { Address } from '../../../broker/net/network.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import { addressText } from './addresses.ts'
import { type Listener, listenerProblem, Silence, whatAnswers } from './what-answers.ts'

interface Miss {
  readonly address: Address
  readonly listener: Listener
}

/** `failure` has ended the last connection to the address. */
export async function missAt(address: Address, failure: Error | undefined, limitMs?: number): Promise<Miss> {
  if (failure?.cause instanceof Silence) return { address, listener: failure.cause.listener }
  return { address, listener: isFailure(failure, 'ERR_TIMEOUT') ? 'silent' : await whatAnswers(address, limitMs) }
}

/** No bootstrap address has responded. */
export class NoBrokerError extends MoldauError {
  /** What was found at each address. */
  readonly listeners: readonly Listener[]
  readonly #found: readonly Miss[]
  readonly #securityOrigin: string | undefined
  readonly #advice: readonly string[]

  constructor(found: readonly Miss[], securityOrigin: string | undefined, advice: readonly string[] = []) {
    const problems = found.map(
      each => `${addressText(each.address)}: ${listenerProblem(each.listener, securityOrigin)}`
    )
    super('ERR_DISCONNECTED', `no broker responds at ${[...problems, ...advice].join('; ')}`)
    this.#securityOrigin = securityOrigin
    this.listeners = found.map(each => each.listener)
    this.#found = found
    this.#advice = advice
  }

  /** The result is of this class too, so that the next caller can still see what was found. */
  withAdvice(advice: string): NoBrokerError {
    return new NoBrokerError(this.#found, this.#securityOrigin, [...this.#advice, advice])
  }
}
