// Real processes without replication settings: each kind of topic that moldau creates follows the machines.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { startBroker } from '../harness/brokers.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { until } from '../harness/waiting.ts'
import { moldau, RoleNodes } from './role-nodes.ts'

test('the topics of a single node get three replicas when two nodes join, unless one replica was chosen', async t => {
  const nodes = await RoleNodes.in(temporaryDirectory())
  const source = await startBroker({ topics: ['mirrored'] })
  t.teardown(() => Promise.all([nodes.killAll(), source.stop()]))
  const run = (line: string, ...more: string[]) => moldau(...line.split(' '), ...more, '-b', nodes.address(1, 'broker'))
  const replicas = async (): Promise<Record<string, number>> => {
    const topics: { topic: string; replicas: number }[] = JSON.parse(await run('topic list --internal -o json'))
    return Object.fromEntries(topics.map(each => [each.topic, each.replicas]))
  }
  const schema = join(nodes.home, 'order.avsc')
  writeFileSync(schema, '"string"')
  nodes.configure(1, 'broker,controller', [], 'offsets.topic.num.partitions=1', 'moldau.schema.registry=on')
  await nodes.start(1)
  await run('topic create orders')
  await run('topic create chosen --replicas 1')
  await run('replay orders --from start --into copy --create')
  await run('group configure mail --dead-letters')
  await run('schema register orders-value', schema)
  await run(`mirror create old --topics mirrored --from ${source.bootstrap}`)
  await until(async () => (await replicas()).mirrored, 'the mirrored topic')
  for (const id of [2, 3]) nodes.configure(id, 'broker', [1])
  await Promise.all([2, 3].map(id => nodes.start(id)))
  const grown = await until(async () => {
    const found = await replicas()
    return Object.entries(found).every(([name, count]) => name === 'chosen' || count === 3) && found
  }, 'three replicas')
  const names = ['chosen', '_schemas', 'copy', 'dlq.mail', 'mirrored', 'orders']
  t.strictSame(
    names.map(name => grown[name]),
    [1, 3, 3, 3, 3, 3]
  )
  await until(async () => /with a single replica.*: chosen\n/.test(await run('doctor')), 'doctor names only that topic')
  t.match(await run('doctor'), /run 'moldau cluster balance --replication-factor 3'\n/)
})
