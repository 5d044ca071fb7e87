// Real processes that are only brokers or only controllers, and `moldau quorum` on them.
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { longOnly } from '../form.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { shows } from '../harness/shows.ts'
import { until } from '../harness/waiting.ts'
import { needsUnix } from '../systems.ts'
import { moldau, RoleNodes } from './role-nodes.ts'

async function nodesFor(t: Test): Promise<RoleNodes> {
  const nodes = await RoleNodes.in(temporaryDirectory())
  t.teardown(async () => {
    await nodes.killAll()
  })
  return nodes
}

test(
  'a controller-only node serves probes and metrics, is not listed as a broker, and stops cleanly',
  needsUnix('SIGTERM'),
  async t => {
    const nodes = await nodesFor(t)
    const http = nodes.address(1, 'http')
    nodes.configure(1, 'controller', [], `moldau.http.listener=${http}`)
    const greeting = await nodes.start(1, { ready: /readyz/ })
    t.match(greeting, /is ready as controller 1 /)
    t.notMatch(greeting, /console http/)
    t.equal((await fetch(`http://${http}/readyz`)).status, 200)
    const metrics = await (await fetch(`http://${http}/metrics`)).text()
    t.match(metrics, /^kafka_brokers 0$/m)
    t.match(metrics, /^moldau_quorum_voter 1$/m)
    t.equal(await nodes.end(1, 'SIGTERM'), 0)
  }
)

test(
  'a secured cluster grows from one controller to three, and survives a kill of the first controller',
  needsUnix('SIGTERM'),
  async t => {
    const nodes = await nodesFor(t)
    const ids = [1, 2, 3, 4]
    for (const id of ids)
      nodes.configure(id, id === 4 ? 'broker' : 'controller', [1], 'controller.quorum.auto.join.enable=false')
    await moldau('secure', ...ids.map(id => nodes.file(id)), '--broker-port', String(nodes.port(4, 'spare')))
    await Promise.all(ids.map(id => nodes.start(id)))
    const admin = (words: string) =>
      moldau(...words.split(' '), '--config', join(nodes.home, 'moldau-secrets/admin.properties'))
    const [second, third, broker, health] = await Promise.all([
      ...[2, 3, 4].map(id => admin(`quorum add ${id}`)),
      moldau('health', nodes.file(2))
    ])
    shows(t, [second, third], [/^added voter 2/, /^added voter 3/])
    t.match(broker, /node 4 is not registered as a controller/)
    t.equal(health, 'controller 2 is in contact with the quorum\n')
    await nodes.end(1, 'SIGKILL')
    t.match(await admin('doctor'), /controller 1 is down/)
    t.equal(await admin('quorum remove 1'), 'removed voter 1\nvoters: 2, 3; the cluster needs 2 of them\n')
    t.match(await admin('quorum describe'), /kraft.version 1\n.*\n +2 .*\n +3 .*\n +4 +observer +- /)
    t.match(await admin('cluster drain 1 --remove --measure 0s'), /node 1 is unregistered/)
    t.equal(await nodes.end(4, 'SIGTERM'), 0)
  }
)

/** Starts the static controllers 1 to 3, the controller 4 and the broker 5. Then kills the leader, because the next
 *  leader has had no fetch from that voter, and so does not know its directory id. */
async function withDeadLeader(t: Test) {
  const nodes = await nodesFor(t)
  const voters = [1, 2, 3]
  const list = `controller.quorum.voters=${voters.map(id => `${id}@${nodes.address(id, 'controller')}`)}`
  for (const id of voters) nodes.configure(id, 'controller', [], list)
  nodes.configure(4, 'controller', voters)
  nodes.configure(5, 'broker', voters)
  await Promise.all([...voters, 4, 5].map(id => nodes.start(id)))
  const admin = (words: string) => moldau(...words.split(' '), '-b', nodes.address(5, 'broker'))
  const described = (what: string, pattern: RegExp) =>
    until(async () => pattern.exec(await admin('quorum describe')) ?? undefined, what)
  const [, dead] = await described('a voter leads', /^leader (\d)/)
  await nodes.end(Number(dead), 'SIGKILL')
  await described('another voter leads', new RegExp(`^leader [^${dead}].*kraft.version 0.* 4 +observer +127`, 's'))
  return { nodes, admin, described, dead: Number(dead), others: voters.filter(id => id !== Number(dead)).join(', ') }
}

test('a dead static voter that is only a controller is replaced, and is an observer when it returns', async t => {
  const { nodes, admin, described, dead, others } = await withDeadLeader(t)
  t.match(await admin(`cluster replace ${dead} 4 --measure 0s`), /node 4 is a voter now/)
  await nodes.start(dead)
  await described('the node is an observer', new RegExp(` ${dead} +observer `))
  t.equal(await admin('quorum upgrade'), `the voters can change\nvoters: ${others}, 4; the cluster needs 2 of them\n`)
})

test('a dead static voter that is only a controller blocks a plain upgrade, but not its removal', longOnly, async t => {
  const { admin, dead, others } = await withDeadLeader(t)
  t.match(await admin('quorum upgrade'), `start it, or remove it with 'moldau quorum remove ${dead}'`)
  t.match(await admin(`quorum remove ${dead}`), new RegExp(`^removed voter ${dead}\\n.*\\nvoters: ${others};`))
})
