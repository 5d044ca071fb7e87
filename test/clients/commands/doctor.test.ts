// Tests what `moldau doctor` reports, for given states and for real brokers. administration.test.ts has the report about
// a cluster in which one broker is down.
import { test } from 'tap'
import { daysUntilFull } from '../../../clients/operations/checks/disks.ts'
import { type Generation, groupFindings } from '../../../clients/operations/checks/groups.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { freePorts } from '../../harness/ports.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, run } from './command-process.ts'

const GB = 1024 ** 3
const DAY_MS = 86_400_000

test('moldau doctor estimates when a disk will be full, from the growth and the retention of its logs', t => {
  const log = { bytes: 10 * GB, ageMs: 10 * DAY_MS, retentionMs: -1, retentionBytes: -1 }
  const near = (value: number | null, days: number) =>
    t.ok(Math.abs((value ?? 0) - days) < 0.2, `${value} is about ${days}`)
  near(daysUntilFull(5 * GB, [log]), 5)
  near(daysUntilFull(5 * GB, [log, log]), 2.5)
  t.equal(daysUntilFull(500 * GB, [log]), null)
  t.equal(daysUntilFull(5 * GB, [{ ...log, retentionMs: 7 * DAY_MS }]), null, 'as much is deleted as is written')
  near(daysUntilFull(5 * GB, [{ ...log, retentionMs: 20 * DAY_MS }]), 5)
  t.equal(daysUntilFull(5 * GB, [{ ...log, retentionBytes: 12 * GB }]), null)
  t.end()
})

const member = (memberId: string, clientId = 'worker') => ({
  memberId,
  clientId,
  clientHost: '/10.0.0.3',
  sessionTimeout: 10_000
})

test('moldau doctor reports a group that rebalances repeatedly, with the reason', t => {
  const generations = (of: (index: number) => Generation['members']): Generation[] =>
    Array.from({ length: 9 }, (_, index) => ({ group: 'billing', generation: index, members: of(index) }))
  const [returning] = groupFindings(generations(index => [member('a', 'steady'), member(`b${index}`)]))
  shows(t, returning, { level: 'warning', text: /billing rebalanced 8 times .*: worker at 10\.0\.0\.3 \(8 times\)/ })
  t.match(returning?.advice, /session\.timeout\.ms is 10000/)
  const [same] = groupFindings(generations(() => [member('a')]))
  t.match(same?.text, /the same members join again/)
  const deployed = (count: number) => [...'abcdefgh'].map((id, index) => member(index < count ? `new-${id}` : id))
  shows(t, groupFindings(generations(deployed)), [{ level: 'ok' }], 'a rolling deployment')
  const ofConnect = generations(() => [member('a')]).map(each => ({ ...each, protocolType: 'connect' }))
  shows(t, groupFindings(ofConnect), [{ level: 'ok' }], 'changes of connectors')
  const twice = generations(index => [0, 1, 2].map(place => member(`${index + place}`)))
  shows(t, groupFindings(twice), [{ level: 'ok' }], 'a deployment and its rollback')
  const calm = groupFindings([...generations(() => []).slice(0, 3), ...generations(() => []).slice(2, 3)])
  shows(t, calm, [{ level: 'ok' }], 'a stored generation that is stored again is not a rebalance')
  t.end()
})

test('moldau doctor reports an advertised address without a listener, and still runs the other checks', async t => {
  const [port] = await freePorts(1)
  const settings = { 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` }
  const { broker } = await brokerWith(t, { orders: 1 }, { settings })
  const { code, out } = await run(broker, ['doctor'])
  t.equal(code, 1)
  t.match(
    out.toString(),
    new RegExp(
      `^problem broker 1 advertises 127\\.0\\.0\\.1:${port}, which clients on this machine cannot use: .*\\n` +
        ' +-> set advertised\\.listeners of broker 1 to the address that clients use\\n'
    )
  )
  t.match(out.toString(), /^ok +all replicas of 1 partition are in sync$/m)
})

test('moldau doctor reports a group whose only member joins and leaves repeatedly', async t => {
  const { broker, remote } = await brokerWith(t, { orders: 1 })
  for (let i = 0; i < 4; i++) {
    const member = await GroupMember.open(remote, 'billing', ['orders'])
    await member.join()
    await member.leave()
  }
  const { code, out } = await run(broker, ['doctor'])
  t.equal(code, 0, 'a warning is not a problem')
  t.match(out.toString(), /^warning group billing rebalanced \d+ times .* moldau at 127\.0\.0\.1 \(4 times\)$/m)
  await run(broker, ['config', 'set', 'group:billing', 'moldau.alerts.enable=false'])
  t.notMatch((await run(broker, ['doctor'])).out.toString(), /group billing/)
})
