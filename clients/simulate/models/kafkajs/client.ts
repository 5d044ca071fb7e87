// A client of kafkajs with its default settings, on the simulated network.
import type { Socket } from 'node:net'
import type * as KafkaJs from 'kafkajs'
import type { Room } from '../../world/courier.ts'

/** `killed` plays the end of the process: its connections close, and it opens no others. */
export function simulatedKafka(
  library: typeof KafkaJs,
  { bootstrap, network }: Room,
  clientId: string,
  killed?: AbortSignal
): KafkaJs.Kafka {
  const open = new Set<ReturnType<typeof network.connect>>()
  killed?.addEventListener('abort', () => {
    for (const stream of open) stream.destroy()
  })
  const socketFactory: KafkaJs.ISocketFactory = ({ host, port, onConnect }) => {
    if (killed?.aborted) throw new Error('the process has ended')
    const stream = network.connect(host, port)
    open.add(stream)
    stream.once('close', () => open.delete(stream))
    const write = stream.write.bind(stream)
    stream.once('connect', onConnect)
    return Object.assign(stream, {
      // kafkajs passes an encoding where a simulated stream takes a callback.
      write: (bytes: Buffer) => write(bytes),
      unref() {}
    }) as unknown as Socket
  }
  const brokers = [...bootstrap.values()].map(({ host, port }) => `${host}:${port}`)
  return new library.Kafka({ clientId, brokers, socketFactory, logLevel: library.logLevel.NOTHING })
}
