// A position of `kafka.replay()` that an application has stored resumes with exactly the remaining records.
import { brokerIn, clientConfig } from '../broker.ts'
import { required } from '../package.ts'
import { releasedFiles } from '../released-files.ts'
import { factsIn, testEach } from './archives.ts'
import { nameOf, REPLAYS, type ReplayFacts } from './replays.ts'

testEach(releasedFiles('replay-positions.tgz', '0.5.0'), 'replays resume', async (t, directory) => {
  const facts = factsIn<ReplayFacts>(directory)
  const { bootstrap } = await brokerIn(t, directory)
  const { Kafka } = required('moldau/kafkajs')
  const kafka = new Kafka(clientConfig(bootstrap))
  for (const [name, { options, expected }] of Object.entries(REPLAYS)) {
    const { delivered, position } = facts[name]!
    const { to: _, ...endless } = options
    for await (const each of kafka.replay({ ...endless, from: position, batches: false })) delivered.push(nameOf(each))
    t.strictSame(delivered.sort(), expected.toSorted(), name)
  }
  const recreated = kafka.replay({ topic: 'again', from: facts.again!.position })
  await t.rejects(recreated.next(), { code: 'ERR_REPLAY_LOG_CHANGED' })
})
