// Groups of `moldau/kafkajs` continue at a provisional first commit, after a reset, and as a static member (KIP-848).
import { shows } from '../../harness/shows.ts'
import { brokerIn } from '../broker.ts'
import { ownKafka, readAsGroup } from '../own-client.ts'
import { releasedFiles } from '../released-files.ts'
import { testEach } from './archives.ts'
import { STATIC_MEMBER } from './contents.ts'
import { range } from './records.ts'

testEach(releasedFiles('marked-commits.tgz', '0.6.0'), 'groups continue at their offsets', async (t, directory) => {
  const topic = 'events'
  const broker = await brokerIn(t, directory)
  const admin = await broker.connect(ownKafka(broker).admin())
  for (const [groupId, offset] of Object.entries({ earliest: '-2', latest: '-1' }))
    shows(t, await admin.fetchOffsets({ groupId, topics: [topic] }), [{ partitions: [{ offset }] }], groupId)
  t.strictSame(await readAsGroup(broker, STATIC_MEMBER, { topic, fromBeginning: true }), range(10, 15))
  t.strictSame(await readAsGroup(broker, { groupId: 'initial' }, { topic }, { autoCommit: false }), range(10, 15))
  t.strictSame(await readAsGroup(broker, { groupId: 'latest' }, { topic, fromBeginning: true }), range(10, 15))
  t.strictSame(await readAsGroup(broker, { groupId: 'earliest' }, { topic }), range(0, 15))
})
