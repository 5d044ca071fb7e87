// Changes the settings of a topic or a broker, unless that deletes more records than the request accepts.
import { MoldauError } from '../../../../protocol/failure.ts'
import { alterSettings, type Resource } from '../../../operations/requests/configs.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { ignoredRetention, retentionLoss } from '../../../operations/retention-change.ts'
import { type SettingChanges, splitChanges } from '../../../operations/settings.ts'
import type { SettingsResult } from '../../contract/contract.ts'

interface Request {
  readonly settings?: SettingChanges
  readonly dryRun?: boolean
  readonly maxDeleted?: number
}

export async function changeSettings(remote: Remote, of: Resource, request: Request): Promise<SettingsResult> {
  const { settings = {}, dryRun = false, maxDeleted = 0 } = request
  const { set, unset } = splitChanges(settings)
  if (set.length + unset.length === 0) return { done: !dryRun }
  await alterSettings(remote, of, set, unset, { validateOnly: true })
  const loss = await retentionLoss(remote, of, { set, unset })
  if (!dryRun) {
    if (loss !== null && (loss.records ?? 1) > maxDeleted) {
      const why = maxDeleted === 0 ? 'confirm that with `maxDeleted`' : 'that is more than was confirmed'
      throw new MoldauError('ERR_NOT_CONFIRMED', `nothing was changed, because ${loss.text}; ${why}`)
    }
    await alterSettings(remote, of, set, unset)
  }
  const warnings = of.type === 'topic' ? await ignoredRetention(remote, of.name, set) : []
  return { done: !dryRun, ...(loss !== null && { loss }), ...(warnings.length > 0 && { warnings }) }
}
