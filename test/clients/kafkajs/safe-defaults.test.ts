// A program of `moldau/kafkajs` that sets no option neither loses nor doubles a record.

import type { EachBatchHandler } from 'kafkajs'
import { type Test, test } from 'tap'
import { releasedClaim } from '../../../clients/kafkajs/consumer/group/former-claims.ts'
import { REMEMBERED_GROUPS, Siblings } from '../../../clients/kafkajs/siblings.ts'
import { startBroker } from '../../harness/brokers.ts'
import { PROJECT } from '../../harness/directories.ts'
import { NodeProgram } from '../../harness/processes.ts'
import { GROUP, PROTOCOLS, type Process, Scene, STANDARD, TOPIC } from './simulated-group.ts'
import { numbers, Stage, spread } from './stage.ts'

async function prepare(t: Test) {
  const broker = await startBroker()
  const stage = new Stage(t, broker)
  t.teardown(() => broker.stop())
  await stage.create()
  /** The producer id of each stored record. */
  const producerIds = async (): Promise<string[]> => {
    const ids: string[] = []
    for await (const { message } of broker.kafka().replay({ topic: stage.topic }))
      ids.push(String(Reflect.get(message, 'batchContext').producerId))
    return ids
  }
  const warnings = (text: RegExp) => stage.logs.map(each => each.message).filter(each => text.test(each))
  return { broker, stage, producerIds, warnings }
}

test('sends are stored once and in order after a lost response and after an error', async t => {
  const { broker, stage } = await prepare(t)
  const { put } = await stage.producer()
  stage.loseResponse('Produce')
  await put(['0'])
  broker.faults.fail('Produce', 'NOT_ENOUGH_REPLICAS')
  const sends = []
  for (const value of numbers(5, 1)) {
    sends.push(put([value]))
    await new Promise(setImmediate)
  }
  await Promise.all(sends)
  t.strictSame(await stage.stored(), numbers(6))
})

test('sends with acks 0 or 1 have no producer id, and keep their order among the others', async t => {
  const { stage, producerIds } = await prepare(t)
  const { send } = await stage.producer()
  const all = [-1, 1, -1, 0, 1, -1, -1, 0, -1]
  await Promise.all(all.map((acks, index) => send({ topic: stage.topic, acks, messages: spread([`${index}`]) })))
  t.strictSame(await stage.stored(), numbers(all.length))
  t.strictSame(
    (await producerIds()).map(each => each === '-1'),
    all.map(acks => acks !== -1)
  )
})

test('a producer for each request uses one producer id, unless a send was rejected', async t => {
  const { broker, stage, producerIds } = await prepare(t)
  for (const value of numbers(4)) {
    const { put, disconnect } = await stage.producer()
    if (value === '2') {
      broker.faults.fail('Produce', 'INVALID_RECORD')
      await t.rejects(put(['9']))
    }
    await put([value])
    await disconnect()
  }
  t.strictSame(await stage.stored(), numbers(4))
  const ids = await producerIds()
  t.strictSame(
    ids.map(each => each === ids[0]),
    [true, true, true, false]
  )
})

test('producers that overlap do not share a producer id', async t => {
  const { stage, producerIds } = await prepare(t)
  const first = await stage.producer()
  await first.put(['0'])
  await first.disconnect()
  await first.connect()
  const second = await stage.producer()
  for (const [index, { put }] of [second, first, second, first].entries()) await put([`${index + 1}`])
  t.strictSame([await stage.stored(), new Set(await producerIds()).size], [numbers(5), 2])
})

test('a producer keeps its id if a send overlaps its disconnect()', async t => {
  const { stage } = await prepare(t)
  const first = await stage.producer()
  const second = await stage.producer()
  const resolved: string[] = []
  // A send that comes after the end of disconnect() is rejected.
  const put = (producer: typeof first, value: string): Promise<unknown> =>
    producer.put([value]).then(() => resolved.push(value), String)
  for (const turns of [0, 1, 2, 3]) {
    await Promise.all([first.connect(), second.connect()])
    await put(first, `${turns}0`)
    const earlier = put(first, `${turns}1`)
    const ending = first.disconnect()
    await first.connect()
    for (const _ of numbers(turns)) await new Promise(setImmediate)
    const overlapping = put(first, `${turns}2`)
    await ending
    await Promise.all([earlier, overlapping, put(second, `${turns}3`)])
    await second.disconnect()
    await first.disconnect()
  }
  t.strictSame((await stage.stored()).sort(), resolved.sort())
})

for (const [api, error] of [
  ['InitProducerId', 'CLUSTER_AUTHORIZATION_FAILED'],
  ['InitProducerId', 'UNSUPPORTED_VERSION'],
  ['Produce', 'UNSUPPORTED_FOR_MESSAGE_FORMAT']
] as const) {
  test(`after ${error} from ${api}, only a producer without the option writes without an id`, async t => {
    const { broker, stage, producerIds, warnings } = await prepare(t)
    broker.faults.fail(api, error, { times: 2 })
    await t.rejects(stage.producer({ idempotent: true }).then(({ put }) => put(['9'])))
    const { put } = await stage.producer()
    await put(['0'])
    await put(['1'])
    t.strictSame([await producerIds(), warnings(/refuses idempotence/).length], [['-1', '-1'], 1])
  })
}

test('a producer that had no permission to write gets an id with that permission', async t => {
  const { broker, stage, producerIds } = await prepare(t)
  broker.faults.fail('InitProducerId', 'CLUSTER_AUTHORIZATION_FAILED')
  broker.faults.fail('Produce', 'TOPIC_AUTHORIZATION_FAILED')
  const { put } = await stage.producer()
  await t.rejects(put(['9']), /Topic authorization failed/)
  await put(['0'])
  t.not((await producerIds())[0], '-1')
})

test('a producer whose id a broker has rejected takes another, but not for a forbidden topic', async t => {
  const { broker, stage, producerIds } = await prepare(t)
  const { put } = await stage.producer()
  await put(['0'])
  broker.faults.fail('Produce', 'INVALID_PRODUCER_ID_MAPPING')
  await t.rejects(put(['9']))
  await put(['1'])
  broker.faults.fail('Produce', 'TOPIC_AUTHORIZATION_FAILED')
  await t.rejects(put(['9']))
  await put(['2'])
  t.strictSame([await stage.stored(), new Set(await producerIds()).size], [numbers(3), 2])
})

test('a producer writes without an id once a send has used up its retries on asking for one', async t => {
  const { broker, stage, producerIds, warnings } = await prepare(t)
  broker.faults.fail('InitProducerId', 'UNKNOWN_SERVER_ERROR', { times: Number.POSITIVE_INFINITY })
  const { put } = await stage.producer({ retry: { retries: 1, initialRetryTime: 1 } })
  await t.rejects(put(['9']))
  await put(['0'])
  t.strictSame([await producerIds(), warnings(/refuses idempotence/).length], [['-1'], 1])
})

test('a temporary refusal of the producer id is retried', async t => {
  const { broker, stage, producerIds } = await prepare(t)
  broker.faults.fail('InitProducerId', 'COORDINATOR_LOAD_IN_PROGRESS', { times: 3 })
  await (await stage.producer()).put(['0'])
  t.not((await producerIds())[0], '-1')
})

test('a producer gets another id from another cluster at the same address', async t => {
  const first = await startBroker({ topics: ['orders:1'] })
  const stage = new Stage(t, first)
  const old = await stage.producer()
  const put = (producer: typeof old, value: string) => producer.send({ topic: 'orders', messages: [{ value }] })
  await put(old, 'gone')
  await first.stop()
  const second = await startBroker({ settings: { listeners: `PLAINTEXT://${first.bootstrap}` }, topics: ['orders:1'] })
  t.teardown(() => second.stop())
  const other = await stage.producer()
  for (const value of numbers(2)) await put(other, value)
  await put(old, '2')
  t.strictSame(
    (await second.records('orders')).map(each => each.text),
    numbers(3)
  )
})

test('an option in the wrong call is named, with its place', async t => {
  const { stage, warnings } = await prepare(t)
  const wrong = <T>(options: object): T => options as T
  const { send } = await stage.producer(wrong({ acks: 1, retries: 3, colour: 'red', timeout: undefined }))
  await send(wrong({ topic: stage.topic, key: 'a', messages: spread(['0']) }))
  const consumer = await stage.consumer(wrong({ autoCommit: false, deadLetters: true }))
  await consumer.subscribe(wrong({ topic: stage.topic, groupId: 'other' }))
  await consumer.run(wrong({ fromBeginning: true }))
  t.strictSame(warnings(/ignores/), [
    'kafka.producer() ignores the option acks. Set acks in send() or sendBatch()',
    'kafka.producer() ignores the option retries. Set retries in the option retry',
    'send() ignores the option key. Set key in each message',
    'kafka.consumer() ignores the option autoCommit. Set autoCommit in consumer.run()',
    'kafka.consumer() ignores the option deadLetters. Set deadLetter in kafka.consumer() or consumer.run()',
    'consumer.subscribe() ignores the option groupId. Set groupId in kafka.consumer()',
    'consumer.run() ignores the option fromBeginning. Set fromBeginning in consumer.subscribe()'
  ])
})

test('an option in the wrong nested object is named too', async t => {
  const { stage, warnings } = await prepare(t)
  const wrong = <T>(options: object): T => options as T
  const producer = await stage.producer(wrong({ transactionalId: 'shop', retry: { idempotent: true } }))
  const transaction = await Reflect.apply(producer.transaction, producer, [{ transactionTimeout: 1 }])
  await transaction.abort()
  const messages = [{ value: '0', topic: 'other' }]
  await producer.sendBatch(wrong({ topicMessages: [{ topic: stage.topic, acks: 0, messages }] }))
  await stage.consumer(wrong({ deadLetter: { topic: 'failed', retries: 1 } }))
  t.strictSame(
    warnings(/ignores/).map(each => each.split('. ')[0]),
    [
      'the option retry ignores the option idempotent',
      'producer.transaction() ignores the option transactionTimeout',
      'an entry of topicMessages ignores the option acks',
      'each message ignores the option topic',
      'the option deadLetter ignores the option retries'
    ]
  )
})

test("patterns that match each other's dead-letter topics do not pass a record around for ever", t =>
  Scene.play(async scene => {
    const groups = ['a', 'b', 'c']
    for (const each of groups) await scene.create(`${TOPIC}-failed-${each}`, 1)
    let calls = 0
    for (const groupId of groups) {
      const deadLetter = { topic: `${TOPIC}-failed-${groupId}`, attempts: 1 }
      const consumer = scene.process().kafka.consumer({ groupId, deadLetter })
      await scene.until(consumer.subscribe({ topic: /^orders/ }))
      await scene.until(consumer.run({ eachMessage: () => Promise.reject(new Error(`call ${++calls}`)) }))
    }
    await scene.write(['bad'])
    await scene.run(30_000)
    const afterFirstRun = calls
    await scene.run(30_000)
    t.strictSame([afterFirstRun > groups.length, calls], [true, afterFirstRun])
  }))

test('deadLetter takes effect in run(), and a pattern does not read its topic', t =>
  Scene.play(async scene => {
    const deadLetter = { topic: `${TOPIC}-failed`, attempts: 1 }
    await scene.create(deadLetter.topic, 1)
    await scene.write(['bad', 'good'])
    const { kafka } = scene.process()
    const consumer = kafka.consumer({ groupId: GROUP })
    const named = kafka.consumer({ groupId: 'other' })
    const seen: string[] = []
    const config = {
      deadLetter,
      async eachMessage({ message }: { message: { value: Buffer | null } }) {
        if (seen.push(String(message.value)) === 1) throw new Error('not valid')
      }
    }
    await scene.until(consumer.subscribe({ topic: /^orders/, fromBeginning: true }))
    await scene.until(consumer.run(config))
    await scene.run(10_000)
    t.strictSame(seen, ['bad', 'good'])
    await scene.until(named.subscribe({ topic: deadLetter.topic }))
    await t.rejects(named.run(config), /cannot subscribe to its dead-letter topic/)
  }))

/** Runs `eachBatch` for a batch of ten records, stops the consumer after 2.5 s, and returns the committed offset. */
async function committedAfterStop(scene: Scene, handlerOf: (service: Process) => EachBatchHandler): Promise<string> {
  await scene.write(numbers(10))
  const service = scene.process()
  const consumer = service.kafka.consumer({ groupId: GROUP })
  await scene.until(consumer.subscribe({ topic: TOPIC, fromBeginning: true }))
  await scene.until(consumer.run({ eachBatch: handlerOf(service) }))
  await scene.run(2500)
  await scene.until(consumer.disconnect())
  return (await scene.committed())[0]!
}

const HANDLERS: [string, string, (service: Process) => EachBatchHandler][] = [
  [
    'leaves when isRunning() is false',
    '3',
    service =>
      async ({ batch, isRunning, resolveOffset }) => {
        for (const { offset } of batch.messages) {
          if (!isRunning()) return
          await service.pause(1000)
          resolveOffset(offset)
        }
      }
  ],
  [
    'resolves nothing, and leaves when isRunning() is false',
    '-1',
    service =>
      async ({ isRunning }) => {
        while (isRunning()) await service.pause(1000)
      }
  ],
  [
    'leaves because of a flag of its own',
    '4',
    service =>
      async ({ resolveOffset }) => {
        resolveOffset('3')
        await service.pause(5000)
      }
  ],
  [
    'pauses its partition and leaves',
    '4',
    () =>
      async ({ resolveOffset, pause }) => {
        resolveOffset('3')
        pause()
      }
  ],
  [
    'only takes resolveOffset, and pauses when it has finished',
    '10',
    () =>
      async ({ resolveOffset: _unused, pause }) =>
        void pause()
  ],
  ['resolves nothing, and finishes during the stop', '10', service => () => service.pause(5000)],
  ['resolves nothing, and pauses when it has finished', '10', () => async payload => void payload.pause()],
  ['resolves a part, and finishes undisturbed', '10', () => async payload => payload.resolveOffset('3')]
]

for (const [what, expected, handlerOf] of HANDLERS) {
  test(`an eachBatch that ${what} commits ${expected}`, t =>
    Scene.play(async scene => void t.equal(await committedAfterStop(scene, handlerOf), expected)))
}

test('an eachBatch that catches the rejection of heartbeat() gets the rest of its batch again', t =>
  Scene.play(async scene => {
    await scene.write(numbers(30))
    const handled = new Set<string>()
    const start = async (): Promise<void> => {
      const service = scene.process()
      const consumer = service.kafka.consumer({ groupId: GROUP })
      const work: EachBatchHandler = async ({ batch, heartbeat }) => {
        for (const { value } of batch.messages) {
          await service.pause(1000)
          handled.add(String(value))
          await heartbeat()
        }
      }
      await scene.until(consumer.subscribe({ topic: TOPIC, fromBeginning: true }))
      await scene.until(consumer.run({ eachBatch: payload => work(payload).catch(() => {}) }))
    }
    await start()
    await start()
    await scene.run(60_000)
    t.strictSame([...handled], numbers(30))
  }))

for (const groupProtocol of PROTOCOLS) {
  test(`${groupProtocol}: before its first commit, a sink gets its records again after a restart`, t =>
    Scene.play(async scene => {
      const { handled, crashes } = await scene.process().read({
        groupProtocol,
        autoCommit: false,
        retry: { retries: 0 },
        async eachMessage({ message }): Promise<void> {
          if (message.offset === '2' && crashes.length === 0) throw new Error('down')
        }
      })
      await scene.write(numbers(3))
      await scene.run(5000)
      t.strictSame(handled, ['0', '1', ...numbers(3)])
    }))

  test(`${groupProtocol}: a pattern reads the topics that are created while its group runs or is stopped`, t =>
    Scene.play(async scene => {
      const subscription = { groupProtocol, topics: [/^orders/] }
      await scene.create('audit', 1)
      for (const topic of [TOPIC, 'audit']) await scene.write(['older than the subscription'], 0, topic)
      const first = await scene.process().read(subscription)
      await scene.create('orders-eu', 1)
      await scene.write(['0'], 0, 'orders-eu')
      await scene.run(20_000)
      await scene.until(first.consumer.disconnect())
      await scene.create('orders-us', 1)
      await scene.write(['1'], 0, 'orders-us')
      const second = await scene.process().read({ groupProtocol, topics: [/^orders/, /^audit/] })
      await scene.run(20_000)
      t.strictSame([first.handled, second.handled], [['0'], ['1']])
    }, STANDARD))
}

test('a committed offset beyond the end skips nothing, and a seek beyond the end goes to the end', t =>
  Scene.play(async scene => {
    await scene.write(numbers(3))
    const partitions = [{ partition: 0, offset: '500' }]
    await scene.until(scene.admin.setOffsets({ groupId: GROUP, topic: TOPIC, partitions }))
    const { consumer, handled } = await scene.process().read()
    await scene.run(2000)
    consumer.seek({ topic: TOPIC, partition: 0, offset: '500' })
    await scene.run(2000)
    await scene.write(['3'])
    await scene.run(2000)
    t.strictSame(handled, numbers(4))
  }))

test('a client does not keep the handlers and listeners of its disconnected consumers', async t => {
  const program = `
    require('moldau').startBroker({ topics: ['orders:1'] }).then(async broker => {
      const kafka = new (require('moldau/kafkajs').Kafka)({ brokers: [broker.bootstrap], logLevel: 0 })
      await broker.produce('orders', ['one'])
      const serve = async groupId => {
        const rows = []
        const consumer = kafka.consumer({ groupId })
        consumer.on(consumer.events.STOP, () => rows.push('stop'))
        await consumer.subscribe({ topic: 'orders', fromBeginning: true })
        await new Promise(handled => consumer.run({ eachMessage: async () => handled(rows.push('one')) }))
        await consumer.disconnect()
        return new WeakRef(rows)
      }
      const first = await serve('first')
      await serve('second')
      await broker.stop()
      process.once('beforeExit', () => {
        gc()
        console.log(first.deref(), typeof kafka)
      })
    })`
  const { out } = await new NodeProgram(['--expose-gc', '-e', program], { cwd: PROJECT }).ended
  t.equal(out, 'undefined object\n')
})

test('a client forgets the oldest groups without a consumer', async t => {
  const siblings = new Siblings()
  const place = { topic: TOPIC, partition: 0 }
  siblings.consumers.add({ groupId: 'running', claimOf: () => undefined })
  for (const groupId of ['running', ...numbers(REMEMBERED_GROUPS + 2)])
    siblings.noteRelease(place, releasedClaim({ groupId, memberId: 'member', groupGenerationId: 1 }), false)
  t.strictSame(
    ['running', '0', '1'].map(groupId => siblings.claimOf(groupId, place) !== undefined),
    [true, false, true]
  )
})
