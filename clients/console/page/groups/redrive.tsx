// The dialog that sends dead letters back to their topics, or dismisses them, after a preview.
import { useState } from 'preact/hooks'
import type { Group, RedriveResult } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { Checkbox, type CommandProps, PreviewDialog } from '../components/forms.tsx'
import { type Column, Table } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { capital, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { placeText } from './job-cells.tsx'

/** Empty for all dead letters. */
export interface Selection {
  readonly ids?: readonly string[]
  readonly filters?: readonly string[]
}

interface Props extends CommandProps {
  readonly data: Group
  readonly selection: Selection
  readonly action: 'redrive' | 'dismiss'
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
  const [isConfirmed, setConfirmed] = useState(false)
  const asked = { ...selection, from }
  const send = (more: object) =>
    request<RedriveResult>('POST', pathOf('group', group, `/${action}`), { ...asked, ...more })
  const preview = (): Promise<RedriveResult> => {
    setConfirmed(false)
    return send({ dryRun: true })
  }
  const verb = capital(action)
  // A dismissal of all also ends the count of expired dead letters, and of those of other groups.
  const dismissesAll = action === 'dismiss' && selection.ids === undefined && selection.filters === undefined
  const allows = ({ dismissed, sent, unavailable, risks }: RedriveResult): boolean =>
    (dismissesAll || (dismissed ?? sent + unavailable) > 0) && (risks.length === 0 || isConfirmed)
  const show = (plan: RedriveResult) => (
    <>
      {from !== undefined && plan.fromCopies > 0 && (
        <p class="notice warning">
          Some records exist only in {from}. Continue only if this is the group's dead-letter topic.
        </p>
      )}
      <Result result={plan} />
      {plan.risks.length > 0 && (
        <>
          <p class="notice warning">{plan.risks.join(' ')}</p>
          <Checkbox checked={isConfirmed} set={setConfirmed}>
            Send them anyway
          </Checkbox>
        </>
      )}
    </>
  )
  return (
    <PreviewDialog
      title={`${verb} dead letters of ${group}`}
      asked={asked}
      startsAtOnce
      preview={preview}
      show={show}
      verb={plan => `${verb} ${plural(plan.dismissed ?? plan.sent, 'record')}`}
      allows={allows}
      action={async plan => (
        <Result result={await send({ preview: plan.preview, ...(isConfirmed && { confirm: true }) })} />
      )}
      command={commandLine(bootstrap, ['group', action, group], {
        '--id': selection.ids,
        '--filter': selection.filters,
        '--from': from
      })}
      onClose={onClose}
    >
      {selection.filters !== undefined && <p>Only the dead letters that match the search.</p>}
    </PreviewDialog>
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
