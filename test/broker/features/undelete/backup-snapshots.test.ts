// An undelete while the back-up takes a snapshot.
import { test } from 'tap'
import { Participant } from '../../../../broker/features/backup/snapshots/participant.ts'
import { undeleteTopic } from '../../../../clients/operations/deleted-topics.ts'
import { deleteEach } from '../../../../clients/operations/topics.ts'
import { WORKERS, work } from '../../together/fixture.ts'
import { Bucket, IN_PACKS, Site } from '../backup/fixture.ts'

test('a topic that is undeleted after a snapshot has read the groups is saved with their positions', async t => {
  const bucket = new Bucket()
  const site = await Site.start(t, bucket, IN_PACKS)
  await site.create('jobs')
  await site.set(WORKERS, { 'share.auto.offset.reset': 'earliest' })
  await site.write('jobs', 'a=done')
  await work(site, 'jobs')
  await site.write('jobs', 'b=waiting')
  await site.commit('billing', 'jobs', 1)
  await deleteEach(site.remote, ['jobs'])
  await site.snapshot()

  const { take } = Participant.prototype
  const unhook = (): void => {
    Participant.prototype.take = take
  }
  t.teardown(unhook)
  Participant.prototype.take = async function (cutId, step, job) {
    if (step.kind === 'hold') {
      unhook()
      await undeleteTopic(site.remote, { name: 'jobs' })
      await site.read('jobs')
    }
    return await take.call(this, cutId, step, job)
  }
  const atMs = await site.snapshot()
  await site.lose()

  const restored = await Site.start(t, new Bucket())
  await restored.restore(bucket, { atMs })
  t.strictSame(await restored.offsets('billing'), ['jobs 1'])
  t.equal(await work(restored, 'jobs'), '1 waiting')
})
