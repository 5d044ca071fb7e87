// A consumer group (KIP-848): its state, and how it replaces a classic group or becomes one.
import type { Context } from '../assigned/context.ts'
import type { ClassicGroup } from '../classic/group.ts'
import { downgradeIfDue, upgrade } from './migration.ts'
import { dropUnusedRegexes } from './regexes.ts'
import { ConsumerState } from './state.ts'

export class ConsumerGroup extends ConsumerState {
  override replace(classic: ClassicGroup | null, context: Context): void {
    if (classic && classic.members.size > 0) upgrade(this, context, classic)
  }

  override membersRemoved(context: Context): void {
    dropUnusedRegexes(this)
    downgradeIfDue(this, context)
  }
}
