// A registration contains the previous broker epoch only if no acknowledged record can be missing.

import { test } from 'tap'
import { forgetIfSuspect, previousBrokerEpoch, storeBrokerEpoch } from '../../../broker/controller/broker-epoch.ts'
import { Catalogs } from '../../../storage/catalog/catalogs.ts'
import { MemoryKeyStores } from '../../../storage/catalog/directory/snapshot-cache.ts'
import { MemoryFiles } from '../../../storage/files/files-memory.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { seededRandom } from '../../harness/random.ts'
import { settings } from '../../storage/catalog/fixture.ts'

type Policy = 'group-commit' | 'page-cache'

/** Several runs of a broker on the same directory. Each run ends with a clean stop or a power failure. A run may end
 *  before the broker has registered. */
class Lives {
  files = new MemoryFiles()
  catalog!: Catalogs
  #stores = new MemoryKeyStores()

  /** Starts a run. Returns the previous broker epoch that the broker sends when it registers. `registered` is the new
   *  broker epoch. It is null if the run ends before the broker registers. */
  async begin(policy: Policy, registered: number | null = null): Promise<number | null> {
    const { files } = this
    this.catalog = await Catalogs.open({
      files,
      directory: '/data',
      nodeId: 1,
      clusterId: null,
      clock: new RealTurnsClock(),
      random: seededRandom(1),
      settings,
      policy,
      tailCacheBytes: 1 << 20,
      bootstrapCheckpoint: () => Buffer.alloc(0),
      openKeyStore: this.#stores.open,
      onEvent: () => {},
      onOffline: () => {}
    })
    await forgetIfSuspect(files, this.catalog)
    if (registered === null) return null
    const said = await previousBrokerEpoch(files, this.catalog, policy === 'group-commit')
    await storeBrokerEpoch(files, '/data', registered, policy === 'group-commit')
    return said
  }

  async stop(brokerEpoch = -1): Promise<void> {
    await this.catalog.close({ brokerEpoch })
  }

  crash(): void {
    this.files = this.files.crash(seededRandom(1), 'drop')
    this.#stores.crash(count => count)
  }
}

test('the stored broker epoch survives a crash with the flush policy group-commit, not with page-cache', async t => {
  const lives = new Lives()
  t.equal(await lives.begin('group-commit', 10), -1, 'a new directory has no earlier epoch')
  lives.crash()
  t.equal(await lives.begin('group-commit', 20), 10)
  await lives.stop(20)
  t.equal(
    await lives.begin('page-cache', 30),
    20,
    'after an orderly stop the epoch is kept, because everything is synced'
  )
  lives.crash()
  t.equal(await lives.begin('page-cache', 40), -1)
  lives.crash()
  t.equal(await lives.begin('group-commit', 50), -1, 'the flush policy of the run that crashed decides')
  lives.crash()
  t.equal(await lives.begin('group-commit', 60), 50)
})

test('the stored broker epoch is kept if the broker starts and then stops before it has registered', async t => {
  const lives = new Lives()
  await lives.begin('group-commit', 10)
  lives.crash()
  await lives.begin('group-commit')
  await lives.stop()
  t.equal(await lives.begin('group-commit', 20), 10, 'the run that stopped before it registered changes nothing')
  await lives.stop(20)
  await lives.begin('group-commit')
  await lives.stop()
  t.equal(await lives.begin('group-commit', 30), 20)
})

test('a failed sync is reported at the next registration, even after several restarts in between', async t => {
  const lives = new Lives()
  await lives.begin('group-commit', 10)
  const mark = `/data/moldau-suspect-${lives.catalog.directoryId}.json`
  const suspect = { topic: 'a', partition: 0, durableEndOffset: 1, reason: 'EIO' }
  await lives.files.writeFileAtomically(mark, Buffer.from(JSON.stringify([suspect])))
  lives.crash()
  await lives.begin('group-commit')
  t.ok(lives.catalog.mayLackRecords)
  // After a failed sync, a file marks the affected logs. The broker removes the mark after copying all of these logs to
  // new files.
  await lives.files.unlink(mark)
  await lives.files.syncDirectory('/data')
  lives.crash()
  t.equal(await lives.begin('group-commit', 20), -1)
  t.notOk(lives.catalog.mayLackRecords)
})
