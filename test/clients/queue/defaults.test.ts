// What queue() does without options: dead letters, the isolation level and the backoff, and what its defaults leave alone.
import { setImmediate } from 'node:timers/promises'
import { type Test, test } from 'tap'
import {
  alterSettings,
  ofGroup,
  ofTopic,
  type Resource,
  settingsOf
} from '../../../clients/operations/requests/configs.ts'
import { END, listedOffsets, topicsOf } from '../../../clients/operations/requests/topics.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import { queue } from '../../../clients/queue/index.ts'
import { DEAD_LETTER_TOPIC, deadLetterTopicNames } from '../../../protocol/dead-letters.ts'
import { startBroker } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { HOUR_MS } from './policy-scenarios.ts'
import { QUEUE_SETTINGS, Stage } from './stage.ts'

async function brokerOf(t: Test, settings: Record<string, string> = {}) {
  const broker = await startBroker({ settings: { ...QUEUE_SETTINGS, ...settings } })
  t.teardown(() => broker.stop())
  return broker
}

async function ownSettings({ remote }: Stage, resource: Resource): Promise<Record<string, string | null>> {
  const [settings = []] = await settingsOf(remote, [resource])
  return Object.fromEntries(settings.filter(each => each.isSetHere).map(each => [each.name, each.value]))
}

const topicOf = async (stage: Stage, group = stage.name) =>
  (await ownSettings(stage, ofGroup(group)))[DEAD_LETTER_TOPIC]

test('the first worker stores the defaults, also where topics are not created automatically', async t => {
  const broker = await brokerOf(t, { 'auto.create.topics.enable': 'false' })
  await Stage.use(broker.bootstrap, 'mails', async stage => {
    await stage.fill([])
    await alterSettings(stage.remote, ofTopic('mails'), [{ name: 'retention.ms', value: '-1' }], [])
    await stage.queue().addAll([{ value: 'a' }, { value: 'b' }])
    t.strictSame(await ownSettings(stage, ofGroup('mails')), {}, 'adding jobs changes nothing')
    await stage.take(1, 'reject')
    await until(async () => (await broker.records('dlq.mails')).find(each => each.text === 'a'), 'the dead letter')
    t.strictSame(await ownSettings(stage, ofGroup('mails')), {
      'errors.deadletterqueue.copy.record.enable': 'true',
      [DEAD_LETTER_TOPIC]: 'dlq.mails',
      'share.isolation.level': 'read_committed'
    })
    shows(t, await ownSettings(stage, ofTopic('dlq.mails')), { 'retention.ms': '-1', 'max.message.bytes': '1056780' })
    await run(stage, ['topic', 'delete', 'dlq.mails', '--yes'])
    await stage.take(1, 'reject')
    await stage.finished()
    t.strictSame(
      (await broker.records('dlq.mails')).map(each => each.text),
      ['b'],
      'a deleted topic is created again'
    )
    t.strictSame(stage.warnings, [])
  })
})

test("a new dead-letter topic does not get limits below the cluster's defaults", async t => {
  const broker = await brokerOf(t, { 'message.max.bytes': '5000000' })
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['a'])
    const low = ['max.message.bytes', 'retention.bytes', 'retention.ms'].map(name => ({ name, value: '2000000' }))
    await alterSettings(stage.remote, ofTopic('jobs'), low, [])
    await stage.worker()()
    await stage.worker({ group: 'named', deadLetters: 'dlq.chosen' })()
    const expected = { 'cleanup.policy': 'delete', 'errors.deadletterqueue.group.enable': 'true' }
    t.strictSame(await ownSettings(stage, ofTopic('dlq.jobs')), expected, 'created by the broker')
    t.strictSame(await ownSettings(stage, ofTopic('dlq.chosen')), expected, 'created by the worker')
  })
})

test('a topic that is added to a queue raises the limits of its dead-letter topic, once', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    const limit = (topic: string, settings: Record<string, string>) =>
      alterSettings(
        stage.remote,
        ofTopic(topic),
        Object.entries(settings).map(([name, value]) => ({ name, value })),
        []
      )
    const workOnce = async (topics: string[]): Promise<void> => {
      await stage.queue().add('a')
      for await (const job of queue(topics, { group: 'jobs', bootstrap: broker.bootstrap })) {
        await job.accept()
        break
      }
    }
    const limits = () => ownSettings(stage, ofTopic('dlq.jobs'))
    await stage.fill([])
    await createEach(
      stage.remote,
      ['large', 'usual'].map(name => ({ name, partitions: 1, replicas: 1 }))
    )
    await limit('large', { 'retention.ms': '-1', 'max.message.bytes': '5000000' })
    await workOnce(['jobs'])
    await workOnce(['jobs', 'large'])
    const raised = { 'retention.ms': '-1', 'max.message.bytes': '5008192' }
    shows(t, await limits(), raised)
    await workOnce(['jobs', 'usual'])
    shows(t, await limits(), raised)
    const lowered = { 'retention.ms': '86400000', 'max.message.bytes': '20000' }
    await limit('dlq.jobs', lowered)
    await workOnce(['jobs', 'large', 'usual'])
    shows(t, await limits(), lowered)
  })
})

test("a default never replaces an operator's setting", async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'off', async stage => {
    await stage.fill(['a', 'b'])
    await run(stage, ['group', 'configure', 'off', '--no-dead-letters', 'share.isolation.level=read_uncommitted'])
    await stage.take(1, 'reject')
    const expected = { [DEAD_LETTER_TOPIC]: '', 'share.isolation.level': 'read_uncommitted' }
    t.strictSame(await ownSettings(stage, ofGroup('off')), expected)
    t.match(stage.warnings.join(), /offset 0: the job is discarded/)
    await stage.worker({ deadLetters: true })()
    t.equal(await topicOf(stage), 'dlq.off', 'an option does')
  })
  await Stage.use(broker.bootstrap, 'option', async stage => {
    await stage.fill(['a', 'b', 'c'])
    await stage.worker({ deadLetters: false })()
    t.notOk((await topicsOf(stage.remote, null)).some(each => each.name === 'dlq.option'))
    await stage.worker()()
    t.equal(await topicOf(stage), 'dlq.option', 'dead letters return when the option is dropped')
  })
})

test('a group gets a topic of its own if its usual name is taken or invalid', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['a'])
    const foreign = ['dlq.foreign', 'dlq.chosen'].map(name => ({ name, partitions: 1, replicas: 1 }))
    await createEach(stage.remote, foreign)
    const names: unknown[] = []
    const groups = ['a/b', 'a b', 'a.b', 'foreign', 'x'.repeat(300)]
    for (const group of groups) {
      await (await stage.worker({ group })()).reject()
      const topic = String(await topicOf(stage, group))
      await until(async () => (await broker.records(topic)).length === 1, `the dead letter in ${topic}`)
      names.push(topic)
    }
    const hashed = groups.slice(1).map(each => deadLetterTopicNames('dlq.', each).at(-1))
    t.strictSame(names, ['dlq.a_b', ...hashed])
    t.strictSame(await ownSettings(stage, ofTopic('dlq.foreign')), {})
    await stage.worker({ group: 'chosen', deadLetters: true })()
    t.equal(await topicOf(stage, 'chosen'), 'dlq.chosen', 'with the option, an existing topic is used')
  })
})

test('a worker uses its own permissions if the brokers may not create dead-letter topics', async t => {
  const broker = await brokerOf(t, { 'errors.deadletterqueue.auto.create.topics.enable': 'false' })
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['a'])
    broker.faults.fail('CreateTopics', 'TOPIC_AUTHORIZATION_FAILED')
    await t.rejects(stage.worker()(), /lacks.*may not create dead-letter topics.*pass deadLetters: false/)
    await stage.take(1, 'reject')
    await until(async () => (await broker.records('dlq.jobs')).length === 1, 'the dead letter')
  })
})

test('a job backs off after a bare release, and after an exception that ends the loop', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['released', 'thrown'])
    const loop = async (): Promise<void> => {
      for await (const job of stage.queue({ backoff: { firstMs: HOUR_MS } })) {
        if (job.text === 'thrown') throw new Error('down')
        await job.release()
      }
    }
    await t.rejects(loop(), /down/)
    const query = { topic: 'jobs', partition: 0, timestamp: END }
    const [listed] = await listedOffsets(stage.remote, [query], { shareGroupId: 'jobs' })
    shows(t, listed?.sharePartitions[0], { delayed: 2 })
  })
})

test('a job backs off if its loop closes the queue and then throws', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['a'])
    const jobs = stage.queue({ backoff: { firstMs: HOUR_MS } })
    const loop = async (): Promise<void> => {
      for await (const _ of jobs) {
        void jobs.close()
        // close() begins the stop asynchronously.
        await setImmediate()
        throw new Error('down')
      }
    }
    await t.rejects(loop(), /down/)
    const query = { topic: 'jobs', partition: 0, timestamp: END }
    const [listed] = await listedOffsets(stage.remote, [query], { shareGroupId: 'jobs' })
    shows(t, listed?.sharePartitions[0], { delayed: 1 })
  })
})

test('a purged topic that is created again is read from its start, without a change of the group', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['old'])
    const next = stage.worker()
    await (await next()).accept()
    const before = await ownSettings(stage, ofGroup('jobs'))
    await stage.purge()
    await stage.fill(['new'])
    const job = await next()
    t.equal(job.text, 'new')
    t.strictSame(await ownSettings(stage, ofGroup('jobs')), before)
    await job.accept()
    // The worker then falls back on share.auto.offset.reset, unless the coordinator has already set the start.
    broker.faults.fail('AlterShareGroupOffsets', 'NON_EMPTY_GROUP', { times: 10 })
    await stage.purge()
    await stage.fill(['newest'])
    t.equal((await next()).text, 'newest', 'also if the worker cannot set offsets')
  })
})

test('a worker fails if it can set neither the offsets nor the start of a topic that the group has never read', async t => {
  const broker = await brokerOf(t)
  await Stage.use(broker.bootstrap, 'jobs', async stage => {
    await stage.fill(['a'])
    broker.faults.fail('AlterShareGroupOffsets', 'NON_EMPTY_GROUP')
    broker.faults.fail('DescribeConfigs', 'GROUP_AUTHORIZATION_FAILED', { times: 10 })
    await t.rejects(stage.worker()(), /may skip the existing jobs. Stop all its workers once/)
  })
})
