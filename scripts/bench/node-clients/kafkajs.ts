// Runs the workloads with stock kafkajs, or with a build of `moldau/kafkajs`.
import type Kafkajs from 'kafkajs'
import type { Kafka as AnyKafka, Replay } from '../../../clients/kafkajs/types.ts'
import { compress, decompress } from '../../../protocol/records/compression.ts'
import type { Library, Member, Place, Subscription } from './library.ts'

const MAX_BATCH_BYTES = 2 ** 30

/** Stock kafkajs has no lz4. It gets moldau's codec, so that the rows compare the clients alone. */
export function addLz4({ CompressionCodecs, CompressionTypes }: typeof Kafkajs): void {
  CompressionCodecs[CompressionTypes.LZ4] = () => ({
    compress: async (encoder: { buffer: Buffer }) => compress('lz4', encoder.buffer),
    decompress: async (bytes: Buffer) => decompress('lz4', bytes, MAX_BATCH_BYTES)
  })
}

function replaying(replay: Replay, onRecord: Subscription['onRecord']): Member {
  const handle = async ({ message }: Pick<Kafkajs.EachMessagePayload, 'message'>) => onRecord(message)
  const readAll = async (): Promise<void> => {
    for await (const each of replay) await handle(each)
  }
  const ended = readAll()
  return { assignedPartitions: () => 0, close: () => Promise.all([replay.return(), ended]) }
}

export function withKafkajs({ Kafka, CompressionTypes, logLevel }: typeof Kafkajs, place: Place): Library {
  const { brokers, topic, isTls: ssl = false } = place
  const kafka: AnyKafka = new Kafka({ brokers, ssl, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })
  return {
    async producer({ isIdempotent, codec }) {
      const compression = codec === 'lz4' ? CompressionTypes.LZ4 : CompressionTypes.None
      const producer = kafka.producer(isIdempotent ? { idempotent: true } : {})
      await producer.connect()
      return messages => producer.send({ topic, messages, compression })
    },

    async consumer({ groupId, handler, replay, maxWaitMs, onRecord }) {
      if (replay && kafka.replay) return replaying(kafka.replay({ topic, order: replay }), onRecord)
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: maxWaitMs })
      let assigned = 0
      consumer.on('consumer.group_join', ({ payload }) => {
        assigned = payload.memberAssignment[topic]?.length ?? 0
      })
      const handlers: Kafkajs.ConsumerRunConfig = {
        eachMessage: async ({ message }) => onRecord(message),
        eachBatch: async ({ batch }) => {
          for (const message of batch.messages) onRecord(message)
        }
      }
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ [handler]: handlers[handler] })
      return { assignedPartitions: () => assigned, close: () => consumer.disconnect() }
    }
  }
}
