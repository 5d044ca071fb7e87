// Does what `moldau restore` and `moldau store claim` do, and repeats it after failures. It calls the brokers' code
// directly, because their request handler loads it with `import()`, which takes real time.

import type { BackupParts } from '../../../broker/backup/parts.ts'
import type { RestoreReport } from '../../../broker/backup/reports.ts'
import { cutOfRestore } from '../../../broker/backup/restore/chosen-cut.ts'
import { runRestore } from '../../../broker/backup/restore/restore.ts'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import { STORE_URL } from '../workloads/run-settings.ts'
import type { Site } from './site.ts'
import { GROUPS, type Group } from './topics.ts'

const RETRY_MS = 500
const JOB = { check() {}, reached() {} }

export class Operator {
  /** Why the command that is being repeated has failed. */
  failure: string | null = null

  /** `check` gets the key of the restored cut, at the point where the command waits for the leaders. */
  async restore(site: Site, atMs: TimestampMs | undefined, check: (key: string) => Promise<void>): Promise<void> {
    const options = { from: STORE_URL, takesOver: true, acceptsLosses: false, keepsExpired: false, atMs }
    const { groups, key } = await this.#persist(site, async parts => ({
      ...((await runRestore(parts, 'topics', options, JOB)) as RestoreReport),
      key: cutOfRestore(parts.metadata.image) ?? 'no cut'
    }))
    await check(key)
    for (const { groupId, offsets } of groups.filter(each => GROUPS.includes(each.groupId as Group)))
      await site.clients.commit(groupId, offsets[0]!.offset)
    await this.#persist(site, parts => runRestore(parts, 'finish', options, JOB))
  }

  async claim(site: Site): Promise<void> {
    await this.#persist(site, parts => parts.tiering.access.claimAgain(false))
  }

  async #persist<T>({ cluster, room }: Site, work: (parts: BackupParts) => Promise<T>): Promise<T> {
    for (; ; await pause(room.clock, RETRY_MS)) {
      const { status, process, services } = room.random.pick(cluster.nodes)
      if (status !== 'up') continue
      try {
        const result = await new Promise<T>((resolve, reject) => {
          process!.onEnd(() => reject(new MoldauError('ERR_DISCONNECTED', 'the broker has ended')))
          work(services!.backup.parts).then(resolve, reject)
        })
        this.failure = null
        return result
      } catch (error) {
        if (!isFailure(error)) throw error
        this.failure = error.message
      }
    }
  }
}
