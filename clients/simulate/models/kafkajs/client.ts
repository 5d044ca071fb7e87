// A client of kafkajs with its default settings, on the simulated network.
import type { Socket } from 'node:net'
import type * as KafkaJs from 'kafkajs'
import type { Room } from '../../world/courier.ts'

/** `onEndedEarly` is called when a connection opens that kafkajs has already ended. */
export function simulatedKafka(
  library: typeof KafkaJs,
  { bootstrap, network }: Room,
  clientId: string,
  onEndedEarly?: () => void
): KafkaJs.Kafka {
  const socketFactory: KafkaJs.ISocketFactory = ({ host, port, onConnect }) => {
    const stream = network.connect(host, port)
    const write = stream.write.bind(stream)
    const end = stream.end.bind(stream)
    let hasEnded = false
    stream.once('connect', () => {
      if (hasEnded) onEndedEarly?.()
      onConnect()
    })
    return Object.assign(stream, {
      // kafkajs passes an encoding where a simulated stream takes a callback.
      write: (bytes: Buffer) => write(bytes),
      end() {
        hasEnded = true
        end()
      },
      unref() {}
    }) as unknown as Socket
  }
  const brokers = [...bootstrap.values()].map(({ host, port }) => `${host}:${port}`)
  return new library.Kafka({ clientId, brokers, socketFactory, logLevel: library.logLevel.NOTHING })
}
