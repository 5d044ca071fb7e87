// moldau group delete-offsets: makes a group forget a topic that it has stopped reading.

import type { Command } from 'commander'
import { chosenPositions, deleteOffsets } from '../../operations/group-changes.ts'
import { refuseInternalGroup } from '../../operations/internal.ts'
import { parseTopicChoice, type TopicChoice } from '../../operations/partitions/choice.ts'
import { plural } from '../../operations/quantities.ts'
import { knownGroup } from '../../operations/requests/groups.ts'
import { allJobsIn, discardWarnings } from '../../operations/unfinished-jobs.ts'
import { type ConfirmFlags, confirm, yesOption } from '../base/confirm.ts'
import {
  type ConnectionFlags,
  clusterText,
  type OutputFlags,
  withConnection,
  withOutput,
  withRemote
} from '../base/connection-flags.ts'
import { printable, printJson, printLine, printTable } from '../base/print.ts'
import { noteWarnings, parsedList } from '../base/record-flags.ts'

export function defineDeleteOffsets(command: Command): void {
  withOutput(withConnection(command))
    .description('Delete the offsets of a group in topics that its members do not read.')
    .argument('<GROUP>')
    .argument('<TOPIC...>', 'a topic, or orders:1 for a partition', parsedList('TOPIC', parseTopicChoice))
    .option('--internal', 'allow an internal group')
    .addOption(yesOption())
    .action(remove)
}

async function remove(
  name: string,
  choices: readonly TopicChoice[],
  flags: ConnectionFlags & OutputFlags & ConfirmFlags & { readonly internal?: boolean }
): Promise<void> {
  await withRemote(flags, async remote => {
    const info = await knownGroup(remote, name)
    if (!flags.internal) refuseInternalGroup(info, '--internal')
    const positions = await chosenPositions(remote, info, choices)
    const offsets = `${plural(positions.length, 'offset')} of group ${printable(name)}`
    if (info.type === 'share')
      noteWarnings(await discardWarnings(remote, allJobsIn(choices.map(each => each.topic)), [name]))
    await confirm(flags, () => ({ lines: [], question: `Delete ${offsets} from ${clusterText(remote, flags)}?` }))
    await deleteOffsets(remote, info, positions)
    // With these figures, `moldau group seek` can undo the deletion.
    const deleted = positions.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    if (flags.output === 'json') return printJson({ group: name, deleted })
    printTable(['TOPIC', 'PARTITION', 'OFFSET'], deleted.map(Object.values))
    printLine(`deleted ${offsets}`)
  })
}
