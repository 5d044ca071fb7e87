// The option `brokers`.
import type { KafkaConfig } from 'kafkajs'
import { MoldauError } from '../../../protocol/failure.ts'
import { type Address, messageOf } from '../../cluster/transport.ts'
import { parseAddresses } from '../../operations/requests/addresses.ts'
import { kafkajs } from '../hooks/stock.ts'

/** The functions that have returned a list. A discovery service can return none for a moment, as during a deploy. */
const working = new WeakSet<object>()

export async function seedsOf(brokers: KafkaConfig['brokers']): Promise<Address[]> {
  const list = typeof brokers === 'function' ? await call(brokers) : brokers
  const failure = (reason: string): Error => {
    const message = `Failed to connect: ${reason}`
    if (working.has(brokers)) return new MoldauError('ERR_DISCONNECTED', message)
    return new kafkajs.KafkaJSNonRetriableError(message)
  }
  if (!Array.isArray(list)) throw failure(list ? 'brokers must be an array' : 'brokers should not be null')
  if (list.length === 0) throw failure('brokers array is empty')
  if (typeof brokers === 'function') working.add(brokers)
  return list.flatMap((each, index) => {
    if (typeof each !== 'string' || each === '') throw failure(`broker at index ${index} is invalid "${typeof each}"`)
    try {
      return parseAddresses(each, `brokers[${index}]`)
    } catch (error) {
      throw failure(messageOf(error))
    }
  })
}

async function call(brokers: () => string[] | Promise<string[]>): Promise<string[]> {
  try {
    return await brokers()
  } catch (error) {
    const cause = new kafkajs.KafkaJSConnectionError(`Failed to connect: "config.brokers" threw: ${messageOf(error)}`)
    throw new MoldauError('ERR_DISCONNECTED', cause.message, { cause: Object.assign(cause, { cause: error }) })
  }
}
