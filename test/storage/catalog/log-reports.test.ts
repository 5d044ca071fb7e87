// If the same event happens to many partitions of a topic, it is logged only once.
import { readdirSync } from 'node:fs'
import { test } from 'tap'
import { shows } from '../../harness/shows.ts'
import { until } from '../../harness/waiting.ts'
import { config } from '../log/fixture.ts'
import { append, Life, orders, settle, topicId } from './fixture.ts'

test('if many partitions of a topic are deleted or renamed, one event is logged', async t => {
  const life = new Life()
  let catalog = await life.begin()
  const partitions = Array.from({ length: 20 }, (_, partition) => ({ topic: 'wide', partition }))
  for (const each of [...partitions, orders(0)]) await append(await catalog.getOrCreate(each, topicId(1), config))
  const linesOf = (event: string) => life.events.filter(each => each.event === event).map(each => each.data)
  for (const each of [...partitions.slice(0, 12), orders(0)]) await catalog.remove(each)
  life.clock.advance(60_000)
  await until(() => !readdirSync(life.directory).some(name => name.endsWith('-delete')))
  await settle(life)
  t.strictSame(linesOf('log-deleted'), [], 'further partitions may follow')
  life.clock.advance(1000)
  t.strictSame(linesOf('log-deleted'), [
    { topic: 'wide', partitions: 12 },
    { topic: 'orders', partitions: 1 }
  ])
  await catalog.close({ brokerEpoch: 1 })
  catalog = await life.begin()
  await catalog.quarantineStrays()
  await catalog.close({ brokerEpoch: 1 })
  shows(t, linesOf('log-set-aside'), [{ topic: 'wide', partitions: 8, directory: /wide-\d+\.\w+-stray$/ }])
  t.equal(linesOf('log-set-aside').length, 1)
})
