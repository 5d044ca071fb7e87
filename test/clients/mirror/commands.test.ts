// The mirror's commands between two clusters, as a user runs them.
import { Command } from 'commander'
import { test } from 'tap'
import { namesFor } from '../../../clients/commands/arguments/names.ts'
import { translated } from '../../../clients/commands/arguments/translate.ts'
import { addCommands } from '../../../clients/commands/index.ts'
import { askAny } from '../../../clients/operations/mirror/requests.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { DEFAULT_MIRROR_SETTINGS } from '../../../protocol/calls/mirror-description.ts'
import { longOnly } from '../../form.ts'
import { startCluster } from '../../harness/brokers.ts'
import { shows } from '../../harness/shows.ts'
import { brokerWith, start } from '../commands/command-process.ts'
import { startOnTerminal } from '../commands/terminal.ts'
import { commandFor, has, QUICK, trim, twoBrokers, until } from './clusters.ts'

test('a mirror is created, shown and promoted', async t => {
  const { target, create, moldau } = await twoBrokers(t)
  shows(t, await moldau(create), {
    code: 0,
    out: /^created mirror old of cluster .*: 1 topic with 2 partitions \(orders\)\n/
  })
  await until(target.remote, has(3))
  shows(t, await moldau('mirror status old'), {
    code: 0,
    out: /^old: copying, 0 records and .*\norders +2 +copying +0 /s
  })
  shows(t, await moldau('mirror promote old --quiet-for 0'), {
    code: 0,
    out: /promoted mirror old: 1 topic is open for writing\n$/
  })
  await target.broker.produce('orders', [{ value: 'd', partition: 0 }])
  shows(
    t,
    await target.broker.records('orders'),
    [...'abcd'].map((value, offset) => ({ offset, value: new RegExp(value) }))
  )
})

test('verify and promote name a difference, and a promoted topic is reversed', longOnly, async t => {
  const { source, target, create, moldau } = await twoBrokers(t)
  await moldau(create)
  await until(target.remote, has(3))
  shows(t, await moldau('mirror verify old'), {
    code: 0,
    out: /^compared 1 topic with 3 records, .*\nno differences\n$/
  })
  await moldau('config set topic:orders max.message.bytes=5000')
  shows(t, await moldau('mirror verify old --quick'), {
    code: 1,
    out: /\nsettings: topic orders: max.message.bytes is 5000 here/
  })
  shows(t, await moldau('mirror promote old --topics order'), { code: 1, err: /has no topic 'order'/ })
  shows(t, await moldau('mirror promote old --topics orders --quiet-for 0'), {
    code: 0,
    out: /^difference in settings: .*\npromoted orders of mirror old: 1 topic is open/
  })
  const back = `mirror create back --reverse --topics orders --from ${target.broker.bootstrap} -b ${source.broker.bootstrap}`
  shows(t, await moldau(back), { code: 0, out: /1 topic with 2 partitions \(orders\)\n$/ })
})

test('mirror delete refuses the topics of a promoted mirror without asking', async t => {
  const { target, create, moldau } = await twoBrokers(t)
  await moldau(create)
  await until(target.remote, has(3))
  await moldau('mirror promote old --now')
  const env = { MOLDAU_BOOTSTRAP: target.broker.bootstrap }
  const { child, ended } = startOnTerminal(['mirror', 'delete', 'old', '--with-topics'], env)
  child.stdin.end()
  shows(t, await ended, {
    code: 1,
    err: "moldau: mirror old is promoted, and its topics are ordinary ones; delete them with 'moldau topic delete'\n"
  })
})

test('a promotion waits for producers, survives Ctrl-C, and then loses no record and no offset', longOnly, async t => {
  const { source, target, write, create, moldau } = await twoBrokers(t)
  await moldau(create)
  let written = 3
  let isWriting = true
  const writing = (async () => {
    while (isWriting) await write(`${written++}`)
  })()
  const interrupted = start(target.broker, ['mirror', 'promote', 'old', '--quiet-for', '1m'])
  await interrupted.logs(/waiting: .*(still gets records in orders|of orders still to copy)/)
  shows(t, await interrupted.stop('SIGINT'), {
    code: 130,
    err: /interrupted; mirror old is not promoted, and continues\n$/
  })
  isWriting = false
  await writing
  const [refused] = await Promise.all([
    moldau('produce orders'),
    commandFor(source.broker)('group seek billing --topic orders --to end --create')
  ])
  shows(t, refused, { code: 1, err: /mirror old/ })
  shows(t, JSON.parse((await moldau('mirror promote old --quiet-for 100ms --json')).out), {
    isChanged: true,
    risks: []
  })
  t.equal((await target.broker.records('orders')).length, written)
  await target.broker.produce('orders', [{ value: 'next', partition: 0 }])
  shows(t, await moldau('consume orders -g billing --from start --exit'), { out: 'next\n' })
  shows(t, await moldau('mirror delete old'), { out: 'deleted mirror old, and kept 1 topic\n' })
})

test('a stopped partition is named by status, doctor and promote, and its remedy works', longOnly, async t => {
  const { source, target, write, create, moldau } = await twoBrokers(t)
  await moldau(create)
  await until(target.remote, has(3))
  shows(t, await moldau('mirror pause old'), { code: 0 })
  await until(target.remote, each => each.topics[0]?.state === 'paused')
  await write('d', 'e', 'f')
  await trim(source.remote, 'orders', 6)
  await askAny(target.remote, { action: 'update', name: 'old', settings: { isPaused: false }, properties: null })
  await until(target.remote, each => each.state === 'stopped')
  const remedy = /orders-0: .*'moldau mirror resume old --accept-losses'/s
  const results = await Promise.all(
    [
      'mirror status --partitions',
      'doctor --patience 30s',
      'mirror promote old',
      'mirror delete old',
      'topic list',
      'topic trim orders --before end'
    ].map(line => moldau(line))
  )
  shows(t, results, [
    { code: 1, out: remedy },
    { code: 1, out: remedy },
    { code: 1, err: remedy },
    { code: 1, err: /to keep them, run 'moldau mirror promote old' first; to delete them, add --with-topics/ },
    { code: 0, out: /MIRROR\norders .* old\n/ },
    { code: 1, err: /trim it at the source, and mirror old follows/ }
  ])
  shows(t, await moldau('mirror resume old --accept-losses'), { code: 0, out: /continues with a loss: orders-0/ })
  await until(target.remote, has(6))
  shows(t, await moldau('topic delete orders'), { out: /mirror old copies it again/ })
  await until(target.remote, has(6))
  shows(t, await moldau('mirror delete old --with-topics'), { code: 0, out: /^deleted mirror old/ })
  t.strictSame(
    (await target.remote.metadata(null)).topics.filter(each => !each.isInternal),
    []
  )
})

test('with the source gone and a node of the target down, only --now promotes', longOnly, async t => {
  const [source, target] = await Promise.all([brokerWith(t, { orders: 3 }), startCluster({ settings: QUICK })])
  t.teardown(() => target.stop())
  const remote = await Remote.connect({ addresses: parseAddresses(target.bootstrap, 'test') })
  t.teardown(() => remote.close())
  const moldau = commandFor(target)
  await source.broker.produce('orders', ['a', 'b'])
  await moldau(`mirror create old --from ${source.broker.bootstrap} --topics orders`)
  await until(remote, has(2))
  await source.broker.stop()
  await target.kill(1)
  const late = await moldau('mirror promote old --timeout 0')
  const forced = await moldau('mirror promote old --now')
  shows(t, late, { code: 1, err: /timed out: .*; mirror old is not promoted, and continues\n$/ })
  shows(t, forced, { code: 0, out: /^what may be missing:\n.*\npromoted mirror old/s })
  await target.produce(
    'orders',
    [0, 1, 2].map(partition => ({ partition, value: 'c' }))
  )
  t.equal((await target.records('orders')).length, 5)
})

test(
  "an empty mirror is not promoted, its name is completed, and Kafka's flag for a login never names the source's file",
  longOnly,
  async t => {
    const { source, target, moldau } = await twoBrokers(t)
    const settings = { ...DEFAULT_MIRROR_SETTINGS, from: [source.remote.address], topics: 'none' }
    await askAny(target.remote, { action: 'create', name: 'old', settings, properties: {}, validateOnly: false })
    shows(t, await moldau('mirror promote old --quiet-for 0'), { code: 1, err: /mirror old has no topics/ })
    const program = new Command('moldau')
    await addCommands(program, program.command('config'), 'mirror')
    const typed = ['mirror', 'update', '-b', target.broker.bootstrap, '--config', 'of-the-source', 'o']
    t.strictSame(await namesFor(program, typed), ['old'])
    t.strictSame(translated(program, ['mirror', 'create', '--command-config', 'f']).slice(2), ['--target-config', 'f'])
  }
)
