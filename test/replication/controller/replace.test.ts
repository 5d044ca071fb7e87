// The steps by which the controller puts a staged topic in the place of the present one.
import { test } from 'tap'
import { stagedName } from '../../../protocol/calls/replacement.ts'
import { ResourceType } from '../../../protocol/constants.ts'
import { recordFor } from '../../../replication/controller/decision.ts'
import { decideUndeleteStep, type UndeleteStep } from '../../../replication/controller/undelete/steps.ts'
import { NO_LEADER, recordFieldsOf } from '../../../replication/metadata/partition.ts'
import { areReadsPaused, PAUSED_WRITES } from '../../../replication/metadata/replacements.ts'
import { writeRulesOf } from '../../../replication/metadata/write-rules.ts'
import { shows } from '../../harness/shows.ts'
import { partition, run, withTopic } from './cluster.ts'

const stagedId = 'stagedAAAAAAAAAAAAAAAA'

/** The topic `a` is in leader epoch 5, and its writes are paused. */
function paused(leader = 1) {
  const on = withTopic([1, 2, 3], [1, 2, 3])
  const { image } = on
  const make = recordFor(image)
  const presentId = image.topicsByName.get('a')!.topicId
  image.apply(make('TopicRecord', { name: stagedName('a'), topicId: stagedId }))
  image.apply(make('PartitionRecord', recordFieldsOf(stagedId, 0, { ...partition(on), leader })))
  image.apply(make('PartitionRecord', recordFieldsOf(presentId, 0, { ...partition(on), leaderEpoch: 5 })))
  const take = (step: UndeleteStep) => run(on, decideUndeleteStep(image, step, on.rules)).refusal
  const ofRun = { stagedId, presentId, runId: 'first', token: 'current' }
  take({ kind: 'claim', ...ofRun, progress: '' })
  take({ kind: 'pause', ...ofRun })
  return {
    on,
    take,
    replace: (more = {}) => take({ kind: 'replace', ...ofRun, keeping: null, ...more }),
    resume: (token: string) => take({ kind: 'resume', pause: PAUSED_WRITES, topicId: presentId, token }),
    set: (resourceName: string, name: string, value: string) =>
      image.apply(make('ConfigRecord', { resourceType: ResourceType.TOPIC, resourceName, name, value }))
  }
}

test('the staged topic takes the name with its own settings, above the epochs of both', async t => {
  const { on, replace, set } = paused()
  set('a', 'retention.ms', '1')
  set(stagedName('a'), 'cleanup.policy', 'compact')
  t.strictSame([replace(), replace()], [null, null], 'the step can be repeated')
  t.strictSame([...on.image.topicsById.keys()], [stagedId])
  t.strictSame([...on.image.configs(ResourceType.TOPIC, 'a')], [['cleanup.policy', 'compact']])
  t.equal(partition(on).leaderEpoch, 6)
  shows(t, writeRulesOf(on.image, stagedId, 'a'), { pauseReason: null, takeoverEpoch: 6 })
  t.ok(areReadsPaused(on.image, stagedId, 'a'))
})

test('the switch needs its own pause, which the end of an earlier one does not affect', async t => {
  const expired = paused()
  expired.resume('current')
  t.match(expired.replace(), /has expired/)
  const { replace, resume } = paused()
  t.match(replace({ token: 'earlier' }), /has expired/)
  resume('earlier')
  t.equal(replace(), null)
})

test('the switch is refused if its conditions have changed', async t => {
  t.match(paused(NO_LEADER).replace(), /has no leader/)
  const { take, replace, set } = paused()
  t.match(replace({ presentId: null }), /created or deleted meanwhile/)
  take({ kind: 'claim', stagedId, runId: 'second', progress: '' })
  t.match(replace(), /another command/)
  set('a', 'moldau.deletion.protection', 'true')
  t.match(replace({ runId: 'second' }), /protect/)
})
