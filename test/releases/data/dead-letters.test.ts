// Dead letters are redriven with their headers after the originals are deleted, and none is sent a second time.

import { shows } from '../../harness/shows.ts'
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { eventuallyEquals, retry } from '../retries.ts'
import { PROMPT_RETENTION, SMALL } from '../settings.ts'
import { linesOf } from '../shell.ts'
import { factsIn, testEach } from './archives.ts'
import { LARGE_JOB } from './contents.ts'
import { labelled, produceLabelled, valuesIn } from './labelled.ts'
import { queueOf, work } from './queues.ts'
import { consume, produce } from './records.ts'

testEach(
  releasedFiles('dead-letters.tgz', '0.6.0'),
  'the remaining dead letters are redriven',
  async (t, directory) => {
    const broker = await brokerIn(t, directory)
    const checkRedrive = async (group: string, selection: string, originals: number[]): Promise<void> => {
      shows(t, await broker.json(`group redrive ${group}`), { sent: originals.length, unavailable: 0 })
      const sent = linesOf(await broker.ok(`consume ${selection} --exit --format %k|%v|%h`))
      const expected = originals.map(n => `k${n}|record ${n} |n=${n}`)
      t.strictSame(sent.sort(), expected, group)
    }
    await checkRedrive('kitchen', 'orders --from 8', [0, 2, 3, 5])
    await checkRedrive('shop --from failed', 'sales --from 4', [0, 2])

    shows(t, await broker.json('group redrive post --dry-run'), { examples: { 0: { reason: /retention/ } } })
    await checkRedrive('post', 'mails --from 3', [0, 1, 2])
    t.strictSame((await work(queueOf(broker, 'mails'), 3)).sort(), ['3#1', '4#1', '5#1'])

    await broker.ok('group redrive office')
    const large = await broker.ok('consume scans --from 1 --exit --format %k|%v')
    t.equal(large, `large|${LARGE_JOB}\n`, 'a dead letter without a copy uses its original')
  }
)

testEach(releasedFiles('queue-topics.tgz', '0.7.0'), 'expired jobs become dead letters', async (t, directory) => {
  const broker = await brokerIn(t, directory, { settings: { ...SMALL, ...PROMPT_RETENTION } })
  const expire = async (topic: string): Promise<void> => {
    await broker.ok(`config set topic:${topic} retention.ms=1`)
    await eventuallyEquals(t, () => consume(broker, topic), [])
  }
  await expire('mails')
  await broker.ok('group seek post --create --queue --topic scans --to start')
  await produce(broker, 'scans', [2])
  await expire('scans')
  t.equal(await broker.ok('consume dlq.post --exit --format %k'), 'k0\nk1\nk2\n')
})

testEach(releasedFiles('dismissed-letters.tgz', '0.7.0'), 'only pending ones are redriven', async (t, directory) => {
  const broker = await brokerIn(t, directory)
  shows(t, await retry(() => broker.json('group describe kitchen')), [{ deadLetters: { pending: 3, expired: 1 } }])
  shows(t, await broker.json('group redrive kitchen'), { sent: 3, remaining: 0 })
  const sent = linesOf(await broker.ok('consume orders --from 7 --exit --format %k|%h'))
  shows(t, sent, [/^k5\|n=5.*moldau\.redrive\.group=kitchen/, 'k1|n=1', 'k3|n=3', 'k6|n=6'])
})

testEach(
  releasedFiles('default-letters.tgz', '0.8.0'),
  'queues keep their topics and attempts',
  async (t, directory) => {
    const { hashed } = factsIn<{ hashed: string }>(directory)
    const broker = await brokerIn(t, directory)
    const mailsOf = (group: string) => queueOf(broker, 'mails', { group })
    const delayed = { topic: 'mails', partition: 0, offset: 0 }
    shows(t, await broker.http('POST /api/groups/patient/retry', delayed), { isChanged: true })
    const attempts = await work(mailsOf('patient'), 2, job => job.deliveryCount === 31 && job.release({ delayMs: 0 }))
    t.strictSame(attempts, ['0#31', '0#32'])

    await produceLabelled(broker, 'mails', [1])
    for (const group of ['quiet', 'a b', 'a/b'])
      t.strictSame(await work(mailsOf(group), 1, job => job.reject('no gas')), ['1#1'], group)
    for (const topic of ['dlq.a_b', hashed])
      await eventuallyEquals(t, () => valuesIn(broker, topic), labelled('mails', [0, 1]))
    t.notMatch(await broker.ok('topic list'), /quiet/)
  }
)
