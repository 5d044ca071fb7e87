// The option `brokers`.
import type { KafkaConfig } from 'kafkajs'
import { MoldauError } from '../../../protocol/failure.ts'
import { type Address, messageOf } from '../../cluster/transport.ts'
import { kafkajs } from '../hooks/stock.ts'

export async function seedsOf(brokers: KafkaConfig['brokers']): Promise<Address[]> {
  const list = typeof brokers === 'function' ? await call(brokers) : brokers
  // A discovery service can return nothing for a moment, for example during a deploy.
  const failure = (reason: string): Error =>
    new MoldauError(typeof brokers === 'function' ? 'ERR_DISCONNECTED' : 'ERR_CONFIG', reason, {
      cause: new kafkajs.KafkaJSNonRetriableError(`Failed to connect: ${reason}`)
    })
  if (!Array.isArray(list)) throw failure(list ? 'brokers must be an array' : 'brokers should not be null')
  if (list.length === 0) throw failure('brokers array is empty')
  return list.map((each, index) => {
    if (typeof each !== 'string' || each === '') throw failure(`broker at index ${index} is invalid "${typeof each}"`)
    const [host, port] = /^\[(.*)\]:(.*)$/.exec(each.trim())?.slice(1) ?? each.trim().split(':')
    return { host: host!, port: Number(port) }
  })
}

async function call(brokers: () => string[] | Promise<string[]>): Promise<string[]> {
  try {
    return await brokers()
  } catch (error) {
    const cause = new kafkajs.KafkaJSConnectionError(`Failed to connect: "config.brokers" threw: ${messageOf(error)}`)
    throw new MoldauError('ERR_DISCONNECTED', cause.message, { cause })
  }
}
