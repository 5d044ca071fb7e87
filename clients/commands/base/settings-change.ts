// Changes settings for `topic alter` and `config`, after naming the records that this would delete.

import { alterSettings, type Resource } from '../../operations/requests/configs.ts'
import type { Remote } from '../../operations/requests/remote.ts'
import { ignoredRetention, retentionLoss } from '../../operations/retention-change.ts'
import { checkSettingNames } from '../../operations/settings.ts'
import { type ConfirmFlags, confirm } from './confirm.ts'
import { type ConnectionFlags, clusterText } from './connection-flags.ts'
import { noteWarnings } from './record-flags.ts'
import type { TypedSetting } from './settings-text.ts'

export async function changeSettings(
  remote: Remote,
  of: Resource,
  { set, unset }: { readonly set: readonly TypedSetting[]; readonly unset: readonly string[] },
  flags: ConnectionFlags & ConfirmFlags
): Promise<void> {
  await checkSettingNames(remote, of, [...set.map(each => each.name), ...unset])
  const loss = await retentionLoss(remote, of, { set, unset })
  if (loss !== null) {
    await alterSettings(remote, of, set, unset, { validateOnly: true })
    await confirmLosses(remote, [loss.text], flags)
  }
  await alterSettings(remote, of, set, unset)
  if (of.type === 'topic') noteWarnings(await ignoredRetention(remote, of.name, set))
}

/** A script is not asked, but its log gets the warnings too. */
export async function confirmLosses(
  remote: Remote,
  losses: readonly string[],
  flags: ConnectionFlags & ConfirmFlags
): Promise<void> {
  if (losses.length === 0) return
  noteWarnings(losses)
  await confirm(flags, () => ({ lines: [], question: `Delete these records from ${clusterText(remote, flags)}?` }))
}
