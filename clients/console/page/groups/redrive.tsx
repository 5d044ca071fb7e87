// The dialog that sends dead letters back to their topics, or dismisses them, after a preview.
import { useEffect, useState } from 'preact/hooks'
import type { Group, RedriveResult } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { ActionDialog, ListStatus } from '../components/forms.tsx'
import { type Column, Table, useAction } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { capital, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { placeText } from './job-cells.tsx'

/** Empty for all dead letters. */
export interface Selection {
  readonly ids?: readonly string[]
  readonly filters?: readonly string[]
}

interface Props {
  readonly data: Group
  readonly selection: Selection
  readonly action: 'redrive' | 'dismiss'
  readonly bootstrap: string
  readonly onClose: () => void
}

type Example = RedriveResult['examples'][number]

const COLUMNS: readonly Column<Example>[] = [
  { name: 'Record', cell: placeText },
  { name: 'Reason', cell: each => each.reason },
  { name: 'Value', isMinor: true, cell: each => (each.value === null ? 'unavailable' : <code>{each.value}</code>) }
]

export function RedriveDialog({ data: { group, type, deadLetters }, selection, action, bootstrap, onClose }: Props) {
  // No setting names the topic of a consumer group, so the user confirms the one of the preview.
  const [from] = useState(type === 'share' ? undefined : (deadLetters?.topic ?? undefined))
  const [result, setResult] = useState<RedriveResult | null>(null)
  const [isConfirmed, setConfirmed] = useState(false)
  const preview = useAction()
  const send = async (body: object): Promise<void> => {
    setResult(await request('POST', pathOf('group', group, `/${action}`), { ...selection, from, ...body }))
  }
  useEffect(() => void preview.run(() => send({ dryRun: true })), [group])
  // The limit keeps the redrive from sending more records than the preview has announced.
  const max = result === null ? 0 : (result.dismissed ?? result.sent + result.unavailable)
  const verb = capital(action)
  // A dismissal of all also ends the count of expired dead letters, and of those of other groups.
  const dismissesAll = action === 'dismiss' && selection.ids === undefined && selection.filters === undefined
  const hasWork = max > 0 || (result !== null && dismissesAll)
  const isDone = result?.isChanged === true
  const risks = isDone ? [] : (result?.risks ?? [])
  return (
    <ActionDialog
      title={`${verb} dead letters of ${group}`}
      verb={isDone ? 'Close' : `${verb} ${plural(result?.dismissed ?? result?.sent ?? 0, 'record')}`}
      isIncomplete={!isDone && (!hasWork || (risks.length > 0 && !isConfirmed))}
      command={commandLine(bootstrap, ['group', action, group], {
        '--id': selection.ids,
        '--filter': selection.filters,
        '--from': from
      })}
      action={async () => (isDone ? onClose() : await send({ max, ...(isConfirmed && { confirm: true }) }))}
      onClose={onClose}
    >
      <ListStatus data={result} error={preview.error} />
      {from !== undefined && !isDone && (result?.fromCopies ?? 0) > 0 && (
        <p class="notice warning">
          Some records exist only in {from}. Continue only if this is the group's dead-letter topic.
        </p>
      )}
      {result !== null && <Result result={result} />}
      {risks.length > 0 && (
        <>
          <p class="notice warning">{risks.join(' ')}</p>
          <label class="check">
            <input type="checkbox" checked={isConfirmed} onChange={() => setConfirmed(!isConfirmed)} />
            Send them anyway
          </label>
        </>
      )}
    </ActionDialog>
  )
}

function Result({ result: { isChanged, sent, dismissed, notes, examples } }: { result: RedriveResult }) {
  const done =
    dismissed === undefined ? `Sent ${plural(sent, 'record')} back.` : `Dismissed ${plural(dismissed, 'record')}.`
  const summary = isChanged ? done : 'Nothing has changed yet.'
  return (
    <>
      <p class={isChanged ? 'notice ok' : 'notice'} role="status">
        {[summary, ...notes].join(' ')}
      </p>
      {examples.length > 0 && (
        <Table label="The first dead letters" columns={COLUMNS} rows={examples} keyOf={placeText} />
      )}
    </>
  )
}
