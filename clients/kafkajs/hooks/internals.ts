// The objects of kafkajs 2.2.4 that applications and plug-ins see, but that it does not export. Its producer, consumer
// and admin never connect: they provide the events, the loggers, and the errors for invalid arguments.
import type * as Public from 'kafkajs'
import admin from 'kafkajs/src/admin/index.js'
import batch from 'kafkajs/src/consumer/batch.js'
import consumer from 'kafkajs/src/consumer/index.js'
import emitter from 'kafkajs/src/instrumentation/emitter.js'
import producer from 'kafkajs/src/producer/index.js'
import messageProducer from 'kafkajs/src/producer/messageProducer.js'
import Decoder from 'kafkajs/src/protocol/decoder.js'
import Encoder from 'kafkajs/src/protocol/encoder.js'
import protocolErrors from 'kafkajs/src/protocol/error.js'
import messageSet from 'kafkajs/src/protocol/messageSet/decoder.js'
import Long from 'kafkajs/src/utils/long.js'

export interface Emitter {
  emit(event: Public.ValueOf<Public.ConsumerEvents> | `network.${string}`, payload?: object): void
}

export const PlainBatch: new (topic: string, fetchedOffset: string, partition: object) => Public.Batch = batch
export const Emitter: new () => Emitter = emitter
export const plainAdmin: (options: object) => Public.Admin = admin
export const plainConsumer: (options: object) => Public.Consumer = consumer
export const plainProducer: (options: object) => Public.Producer = producer
export const plainSender: (options: object) => Pick<Public.Producer, 'sendBatch'> = messageProducer
/** Applications compare these names and texts. The list ends at code 88. */
export const ERROR_TEXTS: readonly { code: number; type: string; message: string }[] = protocolErrors.errorCodes

/** Throws unless the value is an integer in a form that kafkajs accepts as an offset. */
export const longOf = (value: unknown): { toString(): string } => Long.fromValue(value)

/** The argument of a codec's `compress`. The bytes are not copied. */
export const encoderOf = (bytes: Buffer): { buffer: Buffer } =>
  Object.assign(Object.create(Encoder.prototype), { buf: bytes, offset: bytes.length })

/** For message formats 0 and 1, which old logs of Apache Kafka can contain. */
export const decodeMessageSet = (bytes: Buffer): Promise<Public.KafkaMessage[]> =>
  messageSet(new Decoder(bytes), bytes.length)
