// The coordinators' state is stored in Kafka's files and in a cache beside them. If the cache is deleted, damaged or
// outdated, groups still continue from their committed offsets.
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { BrokerProcess } from '../harness/broker-process.ts'
import { temporaryDirectory } from '../harness/directories.ts'
import { commit, committed, createTopic } from './load.ts'

test("committed offsets are kept if the coordinators' cache is deleted, corrupt or outdated", async t => {
  const directory = join(temporaryDirectory(), 'data')
  const cache = join(directory, '__cluster_metadata-0', 'moldau-state')
  const older = join(temporaryDirectory(), 'older')
  let position = 0
  /** Starts a broker, checks that the group continues where it was, commits more, and stops or kills the broker. */
  const live = async (end: 'stop' | 'kill') => {
    const broker = await BrokerProcess.start({ directory })
    const connection = await broker.connect()
    if (position === 0) await createTopic(connection, 'orders', 1)
    else t.equal(await committed(connection, 'shop', 'orders'), position)
    t.equal(await committed(connection, 'other', 'orders'), -1)
    for (let i = 0; i < 20; i++) await commit(connection, 'shop', 'orders', ++position)
    await broker[end]()
  }
  await live('stop')
  cpSync(cache, older, { recursive: true })
  await live('stop')
  rmSync(cache, { recursive: true })
  await live('kill')
  for (const name of readdirSync(cache)) if (name !== 'LOCK') writeFileSync(join(cache, name), 'garbage')
  await live('stop')
  rmSync(cache, { recursive: true })
  cpSync(older, cache, { recursive: true, filter: source => !source.endsWith('LOCK') })
  await live('stop')
  await live('stop')
})
