// The files that describe a node are damaged. The node rejoins or refuses to start, and the others keep their records.
// test/storage/catalog/side-files.test.ts has the files of a log.
import { test } from 'tap'
import { variant } from '../../form.ts'
import { LIMIT_MS, payments } from './fixture.ts'

type Damage = (text: string) => string | null

const missing: Damage = () => null
const truncated: Damage = text => text.slice(0, 3)
const changedAfter =
  (prefix: string): Damage =>
  text =>
    text.replace(new RegExp(`(?<=${prefix}).`), character => (character === '3' ? '7' : '3'))

const CASES: [file: string, damage: Damage, refusal?: RegExp][] = [
  ['quorum-state', missing],
  ['quorum-state', truncated, /quorum-state is not JSON; if it is corrupt, delete it/],
  ['quorum-state', changedAfter('"leaderEpoch":'), /does not match its checksum/],
  ['meta.properties', missing, /no meta.properties/],
  ['meta.properties', truncated, /version is missing/],
  ['meta.properties', changedAfter('node.id='), /belongs to node 3/],
  ['meta.properties', changedAfter('directory.id=')],
  ['moldau-broker-epoch', missing],
  ['moldau-broker-epoch', changedAfter('^')],
  ['__cluster_metadata-0/leader-epoch-checkpoint', changedAfter('^0\n.\n')],
  ['__cluster_metadata-0/partition.metadata', missing],
  ['payments-0/partition.metadata', changedAfter('topic_id: ')],
  ['payments-0/partition.metadata', truncated]
]

for (const [index, ending] of (['stop', 'kill'] as const).entries()) {
  test(`damage to a file of one node does not spread, after a ${ending}`, variant(index, 2), async t => {
    const { world, bytesOf, start, stop, registeredAt } = await payments()
    const records = bytesOf(1)
    const node = world.node(1)
    await stop(1)
    await start(1)
    for (const [name, damage, refusal] of CASES) {
      await world.until(Promise.resolve(node[ending]()), LIMIT_MS)
      const file = node.disk.filesUnder('/').find(path => path.endsWith(`/${name}`))!
      const original = node.disk.read(file)!
      const text = damage(original.toString())
      node.disk.replace(file, text === null ? null : Buffer.from(text))
      if (refusal) {
        await start(1)
        t.match(node.failure?.message, refusal, name)
        node.kill()
        node.disk.replace(file, original)
      }
      await start(1)
      t.ok(await world.waitFor(() => registeredAt(1).isr.length === 3, LIMIT_MS), name)
      t.ok(
        [1, 2, 3].every(id => bytesOf(id).equals(records)),
        name
      )
    }
    world.end()
  })
}
