// The dialogs of a queue: configure what happens to failed records, pause or resume, and send dead letters back.

import { useEffect, useState } from 'preact/hooks'
import type { Group, GroupChange, RedriveResult } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { ActionDialog, Choice, ListStatus, TextField, useFields } from '../components/forms.tsx'
import { type Column, Table, useAction } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { count, plural } from '../text/format.ts'
import { commandLine, flag } from '../text/terminal.ts'

interface Props {
  readonly data: Group
  readonly bootstrap: string
  readonly onClose: () => void
}

type Example = RedriveResult['examples'][number]

const DELIVERIES = 'share.delivery.count.limit'
const BACKOFF = 'moldau.share.retry.backoff.ms'
const PAUSED = 'moldau.share.paused'
const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const FAILED_RECORDS = { keep: 'Keep them as dead letters', skip: 'Discard them' }

const COLUMNS: readonly Column<Example>[] = [
  { name: 'Record', cell: each => `${each.topic}:${each.partition} at ${count(each.offset)}` },
  { name: 'Reason', cell: each => each.reason },
  { name: 'Value', isMinor: true, cell: each => (each.value === null ? 'unavailable' : <code>{each.value}</code>) }
]

/** An unset backoff is empty, because it differs from 0: it leaves the backoff to the workers. */
function retriesOf({ settings }: Group) {
  const setting = (name: string) => settings?.find(each => each.name === name)
  return {
    deliveries: setting(DELIVERIES)?.value ?? '',
    backoff: (setting(BACKOFF)?.isSetHere && setting(BACKOFF)?.value) || '',
    failed: setting(DEAD_LETTER_TOPIC)?.value ? 'keep' : 'skip'
  }
}

export function RetriesDialog({ data, bootstrap, onClose }: Props) {
  const { group } = data
  const { changes, isChanged, field } = useFields(retriesOf(data))
  const { deliveries, backoff, failed } = changes
  const switchesOn = failed === 'keep'
  const switchesOff = failed === 'skip'
  const change: GroupChange = {
    settings: {
      ...(deliveries !== undefined && { [DELIVERIES]: deliveries }),
      ...(backoff !== undefined && { [BACKOFF]: backoff || null }),
      ...(switchesOff && { [DEAD_LETTER_TOPIC]: null })
    },
    ...(switchesOn && { deadLetterTopic: '' })
  }
  const words = [
    'group',
    'configure',
    group,
    ...flag('--dead-letters', switchesOn),
    ...flag('--no-dead-letters', switchesOff)
  ]
  const command = [
    ...(deliveries || backoff || failed
      ? [commandLine(bootstrap, words, { '--deliveries': deliveries, '--retry-pause': backoff })]
      : []),
    ...(backoff === '' ? [commandLine(bootstrap, ['config', 'delete', `group:${group}`, BACKOFF])] : [])
  ]
  const save = async (): Promise<void> => {
    if (isChanged) await request('PATCH', pathOf('group', group), change)
    onClose()
  }
  return (
    <ActionDialog title={`Retries of ${group}`} verb="Save" command={command} action={save} onClose={onClose}>
      <TextField
        label="Attempts"
        hint="Give up on a job after this many deliveries"
        type="number"
        required
        {...field('deliveries')}
      />
      <TextField
        label="Backoff (pause before a retry)"
        hint="Milliseconds, or 5s, 2m. It doubles each time. Empty: each worker's own backoff. 0: none"
        placeholder="not set"
        {...field('backoff')}
      />
      <Choice
        label="Failed jobs"
        hint="The dead-letter topic is created if needed"
        options={FAILED_RECORDS}
        {...field('failed')}
      />
    </ActionDialog>
  )
}

export function PauseDialog({ data: { group, queue }, bootstrap, onClose }: Props) {
  // A refresh of the page must not reverse what the open dialog does.
  const [resumes] = useState(queue?.isPaused === true)
  const verb = resumes ? 'Resume' : 'Pause'
  const save = async (): Promise<void> => {
    await request('PATCH', pathOf('group', group), { settings: { [PAUSED]: resumes ? null : 'true' } })
    onClose()
  }
  const command = commandLine(bootstrap, ['group', verb.toLowerCase(), group])
  return (
    <ActionDialog
      title={`${verb} ${group}`}
      verb={`${verb} delivery`}
      command={command}
      action={save}
      onClose={onClose}
    >
      <p>
        {resumes
          ? 'The workers receive jobs again.'
          : 'The workers finish the jobs that they hold, and receive no more. Producers and retention continue.'}
      </p>
    </ActionDialog>
  )
}

export function RedriveDialog({ data: { group }, bootstrap, onClose }: Props) {
  const [result, setResult] = useState<RedriveResult | null>(null)
  const preview = useAction()
  const send = async (body: object): Promise<void> => {
    setResult(await request('POST', pathOf('group', group, '/redrive'), body))
  }
  useEffect(() => void preview.run(() => send({ dryRun: true })), [group])
  // The limit keeps the redrive from sending more records than the preview has announced.
  const max = result === null ? 0 : result.sent + result.unavailable
  const isDone = result?.isChanged === true
  return (
    <ActionDialog
      title={`Send the dead letters of ${group} back`}
      verb={isDone ? 'Close' : `Send ${plural(result?.sent ?? 0, 'record')} back`}
      isIncomplete={!isDone && max === 0}
      command={commandLine(bootstrap, ['group', 'redrive', group])}
      action={async () => (isDone ? onClose() : await send({ max }))}
      onClose={onClose}
    >
      <ListStatus data={result} error={preview.error} />
      {result !== null && <Result result={result} />}
    </ActionDialog>
  )
}

function Result({ result: { isChanged, sent, notes, examples } }: { result: RedriveResult }) {
  const summary = isChanged ? `Sent ${plural(sent, 'record')} back.` : 'Nothing has changed yet.'
  const keyOf = (each: Example): string => `${each.topic} ${each.partition} ${each.offset}`
  return (
    <>
      <p class={isChanged ? 'notice ok' : 'notice'} role="status">
        {[summary, ...notes].join(' ')}
      </p>
      {examples.length > 0 && <Table label="The first dead letters" columns={COLUMNS} rows={examples} keyOf={keyOf} />}
    </>
  )
}
