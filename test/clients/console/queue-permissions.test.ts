// The actions of a queue, for users who have all but one of the permissions that the manual lists.
import { test } from 'tap'
import type { Acl } from '../../../clients/console/contract/security.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { longOnly } from '../../form.ts'
import { shows } from '../../harness/shows.ts'
import { allow, send } from './secured-console.ts'
import { Workbench } from './workbench.ts'

type Permission = readonly [Acl['operation'], Acl['resourceType'], string]

const TO_DISMISS: Permission[] = [
  ['DESCRIBE', 'GROUP', 'jobs'],
  ['DESCRIBE_CONFIGS', 'GROUP', 'jobs'],
  ['READ', 'GROUP', 'jobs.redrive'],
  ['READ', 'TOPIC', 'dlq.jobs']
]
const TO_READ: Permission[] = [
  ['READ', 'GROUP', 'jobs'],
  ['READ', 'TOPIC', 'jobs']
]
const ACTIONS: Readonly<Record<string, readonly [line: string, body: object, needs: readonly Permission[]]>> = {
  dismiss: ['POST /dismiss', { max: 1 }, TO_DISMISS],
  redrive: [
    'POST /redrive',
    { max: 1, confirm: true },
    [...TO_DISMISS, ['READ', 'TOPIC', 'jobs'], ['WRITE', 'TOPIC', 'jobs']]
  ],
  seek: ['POST /seek', { to: '50', topics: ['jobs'] }, TO_READ],
  retry: ['POST /retry', { topic: 'jobs', partition: 0, offset: 50 }, TO_READ],
  pause: ['PATCH ', { settings: { 'moldau.share.paused': 'true' } }, [['ALTER_CONFIGS', 'GROUP', 'jobs']]]
}

test('an action of a queue needs each of its permissions, and changes nothing without one', longOnly, async t => {
  const bench = await Workbench.withSecurity(t)
  await bench.queue('jobs', 5)
  const state = async () => {
    const { deadLetters, partitions, queue } = await bench.do('GET groups/jobs')
    return [deadLetters.pending, await bench.end('jobs'), partitions[0].committed, queue.isPaused]
  }
  for (const [action, [line, body, needs]] of Object.entries(ACTIONS)) {
    for (const [index, missing] of [...needs, null].entries()) {
      const name = `${action}-${index}`
      const { password } = await bench.do('POST users', { name })
      const acls = needs.filter(each => each !== missing).map(each => allow(name, ...each))
      if (acls.length > 0) await bench.do('POST acls', { acls })
      const before = await state()
      const path = line.replace(' ', ' /api/groups/jobs')
      const { status, text } = await send(bench.address, { auth: `${name}:${password}` }, path, body)
      if (missing === null) t.equal(status, 200, `${action}: ${text}`)
      else t.strictSame([status, await state()], [403, before], `${action} without ${missing.join(' ')}: ${text}`)
    }
  }
  t.strictSame(await state(), [3, 101, 50, true])

  await t.test(
    'a reset of a whole group is refused if a member reads a topic that the user may not describe',
    async t => {
      for (const topic of ['open', 'hidden']) await bench.topic(topic, 5)
      const member = await GroupMember.open(bench.remote, 'open', ['open', 'hidden'])
      await member.join()
      const { password } = await bench.do('POST users', { name: 'partial' })
      await bench.do('POST acls', {
        acls: (['GROUP', 'TOPIC'] as const).map(each => allow('partial', 'READ', each, 'open'))
      })
      const seek = (body: object) =>
        send(bench.address, { auth: `partial:${password}` }, 'POST /api/groups/open/seek', body)
      shows(t, await seek({ to: 'end' }), { status: 422, text: /lacks Read: hidden;/ })
      t.strictSame(await bench.committed('open'), [])
      shows(t, await seek({ to: 'end', topics: ['open'], dryRun: true }), { status: 200 })
      await member.leave()
    }
  )
})
