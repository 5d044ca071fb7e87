// The queue and the client of the commands, when a broker freezes that is their leader, coordinator and bootstrap broker.
// The broker stays registered, and all timeouts are longer than the test, so a client that waits for one fails.
import { test } from 'tap'
import { queue } from '../../../clients/index.ts'
import { settingsOf } from '../../../clients/operations/requests/configs.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { CONSUMER_OFFSETS, SHARE_GROUP_STATE } from '../../../protocol/constants.ts'
import { Brokers, SPREAD } from '../../broker/features/kafkajs/fixture.ts'
import { until } from '../../harness/waiting.ts'
import { QUEUE_SETTINGS } from '../queue/stage.ts'

const LONG_MS = 3_600_000
const SETTINGS = { ...QUEUE_SETTINGS, 'broker.session.timeout.ms': String(LONG_MS), 'replica.lag.time.max.ms': '2000' }
const TOPICS = ['orders', 'jobs', CONSUMER_OFFSETS, SHARE_GROUP_STATE]
const PLACE = { topic: 'orders', partition: 0 }

// The brokers advertise 127.0.0.1.
for (const host of ['127.0.0.1', 'localhost']) {
  test(`clients that have started at ${host} continue at the other brokers`, async t => {
    const brokers = await Brokers.start(t, SETTINGS)
    const { cluster } = brokers
    const [controller, frozen, other] = SPREAD[brokers.controller - 1] as [number, number, number]
    const { port } = cluster.node(frozen)
    const ended = new AbortController()
    const { signal } = ended
    const properties = { 'request.timeout.ms': LONG_MS }
    const jobs = queue('jobs', { group: 'workers', bootstrap: `${host}:${port}`, properties, onWarning: () => {} })
    t.teardown(async () => {
      ended.abort()
      cluster.resume(frozen)
      await jobs.close()
    })
    const connect = () =>
      Remote.connect({ addresses: [{ host, port }], requestTimeoutMs: LONG_MS, silenceMs: LONG_MS, signal })
    const admin = await connect()
    for (const topic of TOPICS) await brokers.create(topic, [[frozen, controller, other]])
    await admin.metadata([])

    const handled: unknown[] = []
    void jobs.run(job => handled.push(job.text))
    const writer = await RecordWriter.open(await connect())
    const reading = readSpans(await connect(), [{ ...PLACE, from: 0, to: null }])
    const member = await GroupMember.open(admin, 'readers', ['orders'])
    await member.join()
    const useAll = async (text: string, offset: number): Promise<void> => {
      await writer.write({ ...PLACE, key: null, value: Buffer.from(text) })
      member.position({ ...PLACE, offset })
      const [read] = await Promise.all([reading.next(), writer.flush(), member.commit(), jobs.add(text)])
      t.strictSame(
        read.value?.records.map(each => String(each.value)),
        [text]
      )
      t.strictSame(await member.committed([PLACE]), [{ ...PLACE, offset }])
      await until(() => handled.includes(text), 'the job')
      await settingsOf(admin, [{ type: 'topic', name: 'jobs' }])
    }
    await useAll('before', 1)
    cluster.pause(frozen)
    const moves = TOPICS.map(topic => brokers.beginMove(topic, [controller, other, frozen]))
    await Promise.all([useAll('after', 2), ...moves])
    await member.leave()
  })
}
