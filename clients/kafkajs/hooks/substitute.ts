// Finds out whether the application has replaced kafkajs: with a mock, the client-only package or `moldau/register`. The
// replacement then takes the place of this client too, so that a test with a mocked kafkajs never reaches a broker.
import type * as Public from 'kafkajs'
// jest applies `__mocks__/kafkajs.js` and `moduleNameMapper` only to the package's name.
import named from 'kafkajs'
import { isStockClass, type kafkajs, main } from './stock.ts'

/** If the name is an alias of this module, its exports are still undefined. */
const seen = (named.Kafka === undefined ? main : named) as typeof kafkajs

/** The class of `moldau/register` is a subclass of the stock class, like that of a tracer. */
export const substitute = isStockClass(seen.Kafka) && !('replay' in seen.Kafka.prototype) ? undefined : seen

/** Recognizes the functions of jest, vitest, node:test and sinon. */
export function isMock(value: unknown): boolean {
  return typeof value === 'function' && Boolean(Reflect.get(value, 'mock') ?? Reflect.get(value, 'isSinonProxy'))
}

let isInSpy = false

/** What `jest.spyOn(kafkajs, 'Kafka')` creates, while that spy is installed. The spy may itself create this client. */
export function spiedClient(config: Public.KafkaConfig): Public.Kafka | undefined {
  if (isInSpy || !isMock(seen.Kafka)) return undefined
  isInSpy = true
  try {
    return new seen.Kafka(config)
  } finally {
    isInSpy = false
  }
}
