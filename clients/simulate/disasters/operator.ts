// Does what `moldau restore` and `moldau store claim` do.

import type { BackupParts } from '../../../broker/features/backup/parts.ts'
import { choiceOfRestore } from '../../../broker/features/backup/restore/chosen-snapshot.ts'
import { runRestore } from '../../../broker/features/backup/restore/restore.ts'
import type { RestoreReport } from '../../../protocol/calls/store.ts'
import type { TimestampMs } from '../../../protocol/types.ts'
import { BrokerJobs, JOB } from '../models/admin/broker-jobs.ts'
import { STORE_URL } from '../workloads/run-settings.ts'
import type { Site } from './site.ts'
import { GROUPS, type Group } from './topics.ts'

export class Operator {
  readonly jobs = new BrokerJobs()

  /** `check` gets the key of the restored snapshot, at the point where the command waits for the leaders. */
  async restore(site: Site, atMs: TimestampMs | undefined, check: (key: string) => Promise<void>): Promise<void> {
    const options = { from: STORE_URL, takesOver: true, acceptsLosses: false, keepsExpired: false, atMs }
    const { groups, choice } = await this.#persist(site, async parts => ({
      ...((await runRestore(parts, 'topics', options, JOB)) as RestoreReport),
      choice: choiceOfRestore(parts.metadata.image)
    }))
    await check(choice.kind === 'snapshot' ? choice.key : 'no snapshot')
    for (const { groupId, offsets } of groups.filter(each => GROUPS.includes(each.groupId as Group)))
      await site.clients.commit(groupId, offsets[0]!.offset)
    await this.#persist(site, parts => runRestore(parts, 'finish', options, JOB))
  }

  async claim(site: Site): Promise<void> {
    await this.#persist(site, parts => parts.tiering.access.claimAgain(false))
  }

  async #persist<T>({ cluster, room }: Site, work: (parts: BackupParts) => Promise<T>): Promise<T> {
    return await this.jobs.persist(cluster.nodes, room, ({ backup }) => work(backup.parts))
  }
}
