// Brokers before 0.7.0 do not report expired records, and a dry run must not take that for none.
import { test } from 'tap'
import { previewUndeletion } from '../../../../clients/operations/deleted-topics.ts'
import type { Requests } from '../../../../clients/operations/requests/remote.ts'
import { packOutcome, unpackOutcome } from '../../../../protocol/calls/outcome.ts'
import { describeCluster } from '../../../../protocol/messages/describe-cluster.ts'
import { LISTS_QUEUE_TOPICS } from '../../../../replication/metadata/programs.ts'
import { shows } from '../../../harness/shows.ts'
import { Stage } from '../stage.ts'

test('the client adds a note to the preview of an older broker', async t => {
  const undeleteResponse = packOutcome({ report: { ends: [1], settings: {}, groups: [], notes: [] } })
  const remote = { any: async () => ({ errorCode: 0, undeleteResponse }) } as unknown as Requests
  shows(t, (await previewUndeletion(remote, { name: 'a' })).notes, [/^expiry could not be checked/])
  await t.rejects(previewUndeletion(remote, { name: 'a', keepsExpired: true }), /cannot keep expired records/)
})

test('the broker adds a note if only older brokers have a partition', async t => {
  const stage = await Stage.start(t)
  await stage.create(['old'], [[2]])
  await stage.create(['mixed'], [[2, 1]])
  await stage.produce(['old', 'mixed'], 2)
  await stage.delete(['old', 'mixed'])
  const older = stage.services(1).metadata.image.brokers.get(2)!
  Object.assign(older, { features: older.features.filter(each => each.name !== LISTS_QUEUE_TOPICS.name) })
  const notesOf = async (name: string) => {
    const response = await stage.send(describeCluster, 2, { undeleteRequest: [{ action: 'preview', name }] }, 1)
    return unpackOutcome(response, 'undeleteResponse', 'preview')?.report?.notes
  }
  shows(t, await notesOf('old'), [/^expiry could not be checked/])
  t.strictSame(await notesOf('mixed'), [])
})
