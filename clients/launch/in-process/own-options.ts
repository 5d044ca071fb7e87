// Finds the options that only `moldau/kafkajs` has, so that a test which uses one gets that client.
import type { Consumer, ConsumerSubscribeTopics } from 'kafkajs'
import type { ConsumerOptions, ProducerOptions } from '../../kafkajs/options.ts'

/** The type requires an entry for each option. */
const OWN_OPTIONS: Readonly<Record<keyof (ProducerOptions & ConsumerOptions), true>> = {
  commitInitialOffsets: true,
  deadLetter: true,
  deliveryTimeout: true,
  followNewTopics: true,
  groupInstanceId: true,
  groupProtocol: true,
  handlerTimeout: true,
  maxBatchRecords: true,
  maxBufferedBytes: true,
  onPartitionsAssigned: true,
  onPartitionsRevoked: true
}

export function hasOwnOption(options: object | undefined): boolean {
  return Object.keys(OWN_OPTIONS).some(name => Reflect.get(options ?? {}, name) !== undefined)
}

/** `run()` accepts some of these options too. The stock consumer then hands its subscriptions and listeners to one from
 *  `createOwn`, and takes on that consumer's methods. */
export function replaceAtRun(consumer: Consumer, createOwn: () => Consumer): Consumer {
  const stock = { ...consumer }
  const subscriptions: ConsumerSubscribeTopics[] = []
  const listeners = new Set<{ addTo(target: Consumer): () => void; remove(): void }>()

  consumer.subscribe = async subscription => {
    await stock.subscribe(subscription)
    subscriptions.push(subscription as ConsumerSubscribeTopics)
  }
  consumer.on = ((...args: Parameters<Consumer['on']>) => {
    const addTo = (target: Consumer) => target.on(...args)
    const listener = { addTo, remove: addTo(stock) }
    listeners.add(listener)
    return () => {
      listeners.delete(listener)
      listener.remove()
    }
  }) as Consumer['on']
  consumer.run = async config => {
    if (!hasOwnOption(config)) return await stock.run(config)
    const own = createOwn()
    // An application need not await run() before it makes these calls.
    const early: (() => void)[] = []
    for (const name of ['seek', 'pause', 'resume'] as const)
      consumer[name] = (argument: object) => void early.push(() => own[name](argument as never))
    for (const each of listeners) each.remove()
    try {
      await stock.disconnect()
      await own.connect()
      for (const each of subscriptions) await own.subscribe(each)
    } finally {
      for (const each of listeners) each.remove = each.addTo(own)
      Object.assign(consumer, own)
    }
    const running = own.run(config)
    for (const call of early) call()
    await running
  }
  return consumer
}
