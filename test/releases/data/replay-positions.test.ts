// A position of `kafka.replay()` that an application has stored resumes with exactly the remaining records.

import type { ReplayPosition } from '../../../clients/kafkajs/replay-types.ts'
import { brokerIn } from '../broker.ts'
import { ownKafka, replayedOffsets } from '../own-client.ts'
import { releasedFiles } from '../released-files.ts'
import { factsIn, testEach } from './archives.ts'
import { range } from './records.ts'
import { nameOf, REPLAYS, type ReplayFacts } from './replays.ts'

testEach(releasedFiles('replay-positions.tgz', '0.5.0'), 'replays resume', async (t, directory) => {
  const facts = factsIn<ReplayFacts>(directory)
  const kafka = ownKafka(await brokerIn(t, directory))
  for (const [name, { options, expected }] of Object.entries(REPLAYS)) {
    const { delivered, position } = facts[name]!
    const { to: _, ...endless } = options
    for await (const each of kafka.replay({ ...endless, from: position, batches: false })) delivered.push(nameOf(each))
    t.strictSame(delivered.sort(), expected.toSorted(), name)
  }
  const recreated = kafka.replay({ topic: 'again', from: facts.again!.position })
  await t.rejects(recreated.next(), { code: 'ERR_REPLAY_LOG_CHANGED' })
})

testEach(releasedFiles('replay-epochs.tgz', '0.6.0'), 'replays notice what has changed', async (t, directory) => {
  const positions = factsIn<Record<string, ReplayPosition>>(directory)
  const broker = await brokerIn(t, directory)
  const resumed = (topic: string, options = {}) =>
    replayedOffsets(broker, { topic, from: positions[topic]!, ...options })
  t.strictSame(await resumed('events'), [range(4, 20)])
  t.strictSame(await resumed('window'), [[1, 3, 5]])
  await t.rejects(resumed('forked'), { code: 'ERR_REPLAY_LOG_CHANGED' })
  await t.rejects(resumed('grown'), { code: 'ERR_REPLAY_MISSING' })
  t.strictSame(await resumed('grown', { allowMissing: true }), [range(8, 10), range(1, 3)])
})
