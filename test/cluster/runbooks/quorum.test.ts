// The runbooks for a lost majority (docs/troubleshooting/lost-majority.md) and for changed addresses
// (docs/reference/roles-and-quorum.md).

import { appendFileSync, cpSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { test } from 'tap'
import { TOPIC } from '../../../scripts/soak/load.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { eventually, until } from '../../harness/waiting.ts'
import { withSlashes } from '../../systems.ts'
import { moldau } from '../role-nodes.ts'
import { Application, must, Site } from './site.ts'

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    name => `${name} ${statSync(join(directory, name)).mtimeMs}`
  )
}

test('two of three disks are lost', async t => {
  const site = await Site.start(t, 3)
  const { nodes } = site
  const recover = ['quorum', 'recover', nodes.file(1)]
  const application = await Application.start(t, site)
  await site.run('topic create payments -p 1')
  const producer = site.kafka.producer({ transactionalId: 'payments', transactionTimeout: 600_000 })
  t.teardown(() => producer.disconnect())
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'payments', messages: [{ value: 'paid' }] })
  t.match(await moldau(...recover), /a broker is already running on this directory/)
  await site.kill(1)
  t.match(await moldau(...recover), /(leads the quorum|are a majority); start this node/)
  await site.start(1)
  await site.inSync(1, 2, 3)
  await site.run('topic create lonely -p 3 --replication-factor 1')

  await site.loseDisks(2, 3)
  await site.diagnosis(/voters are down/)
  await site.kill(1)
  const before = filesIn(nodes.directory(1))
  t.match(
    await must(...recover, '--dry-run'),
    /lost nodes \(--lost\): 2, 3;.*newest record on this node: \d.*lonely +no replica +all records/s
  )
  t.strictSame(filesIn(nodes.directory(1)), before, 'a dry run changes nothing')
  t.match(await moldau(...recover, '--lost', '2,9'), /has no node 9/)
  t.match(await moldau('quorum', 'recover', nodes.file(2)), /has no data of a cluster/)
  t.match(await must(...recover), /^recovered: node 1/m)
  t.match(await must(...recover), /recovered already/)
  await site.start(1)
  await application.continues()
  await transaction.commit()
  t.equal(await site.run('consume payments --from start --exit'), 'paid\n')

  await site.diagnosis(/node 1 is the only voter.*lowered min.insync.replicas/s)
  await site.start(2, 3)
  await site.run('quorum add 2')
  t.match(await site.run('quorum add 3'), /voters: 1, 2, 3/)
  await site.run('topic delete lonely')
  await site.inSync(1, 2, 3)
  await site.kill(1)
  t.strictSame(await application.finish(), [])
})

test('the old majority returns, first on its own, and cannot write to the object store', async t => {
  const bucket = temporaryDirectory()
  const site = await Site.start(t, 3, `moldau.remote.store=${pathToFileURL(bucket)}`)
  const { nodes } = site
  const first = await Application.start(t, site)
  await site.run('store backup')
  await site.inSync(1, 2, 3)
  await site.kill(2, 3)
  await site.kill(1)
  await must('quorum', 'recover', nodes.file(1))
  await site.start(1)
  t.strictSame(await first.finish(), [])
  await site.run('store backup')
  await site.kill(1)

  const before = filesIn(bucket)
  await site.start(2, 3)
  t.match(await moldau('store', 'backup', '-b', site.brokers.join()), /was taken over/)
  const objectsIn = (files: string[]) => files.filter(each => !each.startsWith('probe'))
  t.strictSame(objectsIn(filesIn(bucket)), objectsIn(before))
  await site.start(1)
  for (const id of [2, 3])
    await eventually(
      () => readFileSync(`${nodes.file(id)}.out`, 'utf8'),
      text => /start this node again/.test(text)
    )
  await site.kill(2, 3)
  const second = await Application.start(t, site, first.notes)
  await site.start(2, 3)
  await site.inSync(1, 2, 3)
  await site.run('store backup')
  await site.run('store verify')
  t.strictSame(await second.finish(), [])
})

test("a survivor that was behind takes another node's metadata", async t => {
  const site = await Site.start(t, 3)
  const { nodes } = site
  await site.kill(1)
  await site.run('topic create late -p 1 --replication-factor 2')
  await site.kill(2, 3)
  const copy = join(temporaryDirectory(), '__cluster_metadata-0')
  cpSync(join(nodes.directory(2), '__cluster_metadata-0'), copy, { recursive: true })
  t.match(await moldau('quorum', 'recover', nodes.file(2), '--metadata-from', nodes.directory(1)), /is older/)
  await must('quorum', 'recover', nodes.file(1), '--lost', '3', '--metadata-from', copy)
  await site.start(1)
  t.match(await site.run('topic list'), /late/)
})

test('all controller addresses change at kraft.version 1, and are then swapped', async t => {
  const site = await Site.start(t, 3)
  const { nodes, ids } = site
  const application = await Application.start(t, site)
  await site.run('quorum upgrade')
  for (const places of [
    [1, 2, 3],
    [2, 3, 1]
  ]) {
    const addresses = places.map(id => nodes.address(id, 'spare'))
    await site.kill(...ids)
    for (const id of ids) {
      const listeners = `listeners=PLAINTEXT://${nodes.address(id, 'broker')},CONTROLLER://${addresses[id - 1]}`
      nodes.configure(
        id,
        'broker,controller',
        [],
        ...site.settings,
        listeners,
        `controller.quorum.bootstrap.servers=${addresses}`
      )
    }
    await site.start(...ids)
    await application.continues()
    await eventually(
      () => site.run('quorum describe'),
      text => ids.every(id => new RegExp(`${id} +\\w+ +${addresses[id - 1]}`).test(text))
    )
  }
  t.strictSame(await application.finish(), [])
})

test('the survivor has two log directories, and records that are only in the object store', async t => {
  const site = await Site.configure(
    t,
    3,
    `moldau.remote.store=${pathToFileURL(temporaryDirectory())}`,
    'remote.log.manager.task.interval.ms=200',
    'log.retention.check.interval.ms=200',
    'log.initial.task.delay.ms=0'
  )
  const { nodes } = site
  const directories = [nodes.directory(1), `${nodes.directory(1)}-second`]
  appendFileSync(nodes.file(1), `log.dirs=${directories.map(withSlashes)}\n`)
  await site.start(1, 2, 3)
  const application = await Application.start(t, site)
  t.ok(directories.every(each => readdirSync(each).some(name => name.startsWith(TOPIC))))
  await site.run(`config set topic:${TOPIC} remote.storage.enable=true segment.ms=1000 local.retention.bytes=1`)
  const log = directories.map(each => join(each, `${TOPIC}-0`)).find(existsSync)!
  const segments = () => readdirSync(log).filter(name => name.endsWith('.log'))
  const untilTiered = (names: string[]) =>
    until(() => !segments().some(each => names.includes(each)), 'the segments are only in the store')
  await untilTiered(segments())
  await site.inSync(1, 2, 3)
  await site.loseDisks(2, 3)
  await site.kill(1)
  t.match(await must('quorum', 'recover', nodes.file(1)), /0 out of sync, 0 without a replica/)
  await site.start(1)
  await application.continues()
  await untilTiered(segments())
  await site.start(2, 3)
  await site.inSync(1, 2, 3)
  t.strictSame(await application.finish(), [])
  await site.run('store verify')
})
