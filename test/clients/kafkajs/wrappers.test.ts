// Wrappers of the methods of kafkajs's class apply to `moldau/kafkajs`, and stock clients stay as they are.
// Runs alone: it replaces methods of kafkajs.
import { once } from 'node:events'
import stock, { type Producer } from 'kafkajs'
import { type Test, test } from 'tap'
import { Kafka } from '../../../clients/kafkajs/index.ts'
import type { ProducerConfig } from '../../../clients/kafkajs/types.ts'

const CONFIG = { brokers: [], logLevel: 0 }
/** Only `moldau/kafkajs` knows this option, and rejects the value. */
const INVALID: ProducerConfig = { deliveryTimeout: -1 }
const original = stock.Kafka.prototype.producer

function wrap(t: Test, wrapper: (client: stock.Kafka, config?: ProducerConfig) => Producer): void {
  stock.Kafka.prototype.producer = function (config) {
    return wrapper(this, config)
  }
  t.teardown(() => {
    stock.Kafka.prototype.producer = original
  })
}

test('a wrapper reaches this client with its own arguments, and nothing remains changed', async t => {
  const calls = [
    (client: object) => original.apply(client, [INVALID]),
    (client: object) => original.call(client, INVALID),
    (client: object) => original.bind(client)(INVALID)
  ]
  for (const call of calls) {
    wrap(t, call)
    t.throws(() => new Kafka(CONFIG).producer(), /deliveryTimeout/)
    t.doesNotThrow(() => new stock.Kafka(CONFIG).producer())
    t.strictSame(Reflect.ownKeys(original), ['length', 'name'])
  }
})

test('a stock client that is used inside a wrapper stays a stock client', async t => {
  wrap(t, () => original.call(new stock.Kafka(CONFIG), INVALID))
  t.doesNotThrow(() => new Kafka(CONFIG).producer())
})

test('a wrapper can delegate to this client', async t => {
  wrap(t, (_, config) => new Kafka(CONFIG).producer(config))
  t.throws(() => new stock.Kafka(CONFIG).producer(INVALID), /deliveryTimeout/)
})

test('a wrapper that cannot be redirected causes a warning, and only its mocks are kept', async t => {
  const send = Object.assign(async () => [], { mock: {} })
  const sendBatch = async () => []
  wrap(t, client => ({ ...Reflect.apply(original, client, []), send, sendBatch }))
  const producer = new Kafka(CONFIG).producer()
  t.equal(producer.send, send)
  t.not(producer.sendBatch, sendBatch)
  t.equal((await once(process, 'warning'))[0].code, 'MOLDAU_KAFKAJS_WRAPPER')
})
