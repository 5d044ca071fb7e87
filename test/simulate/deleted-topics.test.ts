// The faults `undelete` and `purge`, and what the simulated store lets a purge do.
import { test } from 'tap'
import { simulate } from '../../clients/simulate/run.ts'
import type { Fault } from '../../clients/simulate/world/fault-kinds.ts'
import { SimStore } from '../../clients/simulate/world/store.ts'
import { SimulatedCluster } from '../../clients/simulate/world/world.ts'
import { PackWriter, packWithout } from '../../storage/remote/packs.ts'

test('topics are undeleted and purged while a broker is down', async t => {
  const common = { node: 0, other: 1, ms: 6000, dice: 0 }
  const faults: Fault[] = [
    { ...common, atMs: 0, kind: 'undelete' },
    { ...common, atMs: 1000, kind: 'purge' },
    { ...common, atMs: 2500, kind: 'kill' }
  ]
  const { violation, struck } = await simulate({ seed: 1, ms: 5000, brokers: 3, kinds: [], clients: ['basic'], faults })
  t.strictSame([violation?.message, struck.map(each => each.kind)], [undefined, faults.map(each => each.kind)])
})

test('only the records of a purged topic may be overwritten, and only with zeros', async t => {
  const world = new SimulatedCluster({ seed: 1, brokers: 0 })
  const { process } = world.client('store')
  const violations: string[] = []
  const store = new SimStore(process, each => violations.push(each.invariant)).optionsFor(process).store!
  const erase = async (topicId: string) =>
    store.put('a.pack', [(await packWithout(store, 'a.pack', new Set([topicId])))!])
  const scene = async (): Promise<void> => {
    const packs = new PackWriter(store, '', () => 'a.pack')
    for (const topicId of ['gone', 'alive']) await packs.add(Buffer.from('records'), topicId)
    await packs.flush()
    await store.put('purged/gone', [])
    await erase('gone')
    t.strictSame(violations, [])
    await t.rejects(store.put('a.pack', [(await store.get('a.pack'))!.fill('x', 7, 8)]), /overwritten with other bytes/)
    await erase('alive')
    t.strictSame(violations, ['objects-unchanged', 'objects-unchanged'])
  }
  await world.until(scene(), 10_000)
  world.end()
})
