// What doctor, cluster and the console say when nodes are dead, paused or cut off.
import { test } from 'tap'
import { RoleNodes } from '../../cluster/role-nodes.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { needsUnix } from '../../systems.ts'
import { run } from '../commands/command-process.ts'
import { allAreContent, allBeginWith, conditionsIn, threeNodes } from './scene.ts'

const WITH_SIGNALS = { skip: needsUnix('SIGSTOP').skip || longOnly.skip }
/** A broker that hangs is fenced after this time. */
const SHORT_SESSION = ['broker.session.timeout.ms=3000', 'broker.heartbeat.interval.ms=500']

test('one node dies, and then the majority', longOnly, async t => {
  const { from, kill } = await threeNodes(t)
  await allAreContent(from(1))

  await kill(3)
  const one = await allBeginWith(
    t,
    from(1, 3),
    /warning broker 3 is down \(no process listens at [\d.:]+\); 2 of 3 voters are left\n-> start broker 3; stop no other voter/,
    ({ doctor }) => doctor.code === 0
  )
  t.strictSame(conditionsIn(one), ['running', 'running', 'down'])
  t.match(one.doctor.text, /^ok +on brokers 1, 2, no disk/m)

  await kill(2)
  const two = await allBeginWith(
    t,
    from(1, 2, 3),
    /problem 2 of 3 voters are down: 2, 3; without a majority the cluster has no controller\n-> start brokers 2, 3;/
  )
  t.strictSame([two.doctor.code, two.cluster.code], [1, 0])
  t.notMatch(two.doctor.text, /are in sync|no transaction|follow the controller/)
  t.match(two.cluster.text, /partitions without a leader: not known/)
  t.strictSame(conditionsIn(two), ['running', 'down', 'down'])
  shows(t, two.overview, {
    hasController: false,
    brokers: [{ isController: false }, { residentBytes: null }, { cpu: null }]
  })
  const json = JSON.parse((await run(from(1), ['cluster', '-o', 'json', '--patience', '30s'])).out)
  shows(t, json, { withoutLeader: null, outOfSync: null, partitions: 3, hasController: false })
})

test(
  'one node is paused, and then the majority; the first bootstrap address only accepts connections',
  WITH_SIGNALS,
  async t => {
    const { cluster, from } = await threeNodes(t, SHORT_SESSION)
    cluster.process(3).pause()
    const one = await allBeginWith(
      t,
      from(1, 3),
      /\w+ broker 3 does not respond .*\n-> check whether broker 3 is paused/
    )
    t.notMatch(one.doctor.text, /start broker|are in sync/)

    cluster.process(2).pause()
    const two = await allBeginWith(t, from(1, 3, 2), /problem 2 of 3 voters do not respond: 2, 3; without a majority/)
    t.strictSame(conditionsIn(two), ['running', 'not responding', 'not responding'])
    shows(t, await run(from(2), ['doctor']), { code: 1, err: /^moldau: no broker responds .* may be paused.* with -b/ })

    for (const id of [2, 3]) cluster.process(id).resume()
    await allAreContent(from(1))
  }
)

test('a node is cut off from the others, but not from clients', longOnly, async t => {
  const { links, from } = await threeNodes(t, SHORT_SESSION)
  for (const other of [1, 2]) {
    links.cut(3, other, 'hold')
    links.cut(other, 3, 'hold')
  }
  // The commands ask the node that is cut off first. The console of node 1 cannot reach it at all.
  await allBeginWith(
    t,
    from(1, 3),
    /warning broker 3 (is cut off: it responds here, but has no contact with the controller|does not respond)/,
    ({ doctor, cluster }) =>
      doctor.text.startsWith('warning broker 3 is cut off') &&
      cluster.text.includes('3 partitions with a replica out of sync, 0 without a leader')
  )
  await allBeginWith(
    t,
    from(3),
    /warning broker 3 is cut off|problem 2 of 3 voters .* broker 3 has no controller\n.*itself is cut off/
  )
})

test('separate controllers die while the broker runs', longOnly, async t => {
  const nodes = await RoleNodes.in(temporaryDirectory())
  t.teardown(() => nodes.killAll())
  const voters = `controller.quorum.voters=${[1, 2, 3].map(id => `${id}@${nodes.address(id, 'controller')}`)}`
  for (const id of [1, 2, 3]) nodes.configure(id, 'controller', [], voters)
  nodes.configure(4, 'broker', [], voters, `moldau.http.listener=${nodes.address(4, 'http')}`)
  await Promise.all([1, 2, 3, 4].map(id => nodes.start(id)))
  const viewpoint = { bootstrap: nodes.address(4, 'broker'), console: `http://${nodes.address(4, 'http')}` }

  await nodes.end(3, 'SIGKILL')
  await allBeginWith(t, viewpoint, /warning controller 3 is down .*\n-> start controller 3; stop no other voter/)
  await nodes.end(1, 'SIGKILL')
  await allBeginWith(t, viewpoint, /problem 2 of 3 voters are down: 1, 3; .*\n-> start controllers 1, 3;/)
})
