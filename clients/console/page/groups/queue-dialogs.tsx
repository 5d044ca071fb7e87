// The dialogs of a queue: configure what happens to failed jobs, and pause or resume.

import { useState } from 'preact/hooks'
import type { Group, GroupChange } from '../../contract/groups.ts'
import { pathOf } from '../../contract/paths.ts'
import { AmountField } from '../components/amount-field.tsx'
import { ActionDialog, Choice, type CommandProps, TextField, useFields } from '../components/forms.tsx'
import { ApiError, request } from '../state/api.ts'
import { commandLine, flag } from '../text/terminal.ts'
import { editableDuration } from '../text/typed-amount.ts'

interface Props extends CommandProps {
  readonly data: Group
}

const DELIVERIES = 'share.delivery.count.limit'
const BACKOFF = 'moldau.share.retry.backoff.ms'
const PAUSED = 'moldau.share.paused'
const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
const FAILED_RECORDS = { keep: 'Keep them as dead letters', skip: 'Discard them' }

/** An unset backoff is empty, because it differs from 0: it leaves the backoff to the workers. */
function retriesOf({ settings }: Group) {
  const setting = (name: string) => settings?.find(each => each.name === name)
  return {
    deliveries: setting(DELIVERIES)?.value ?? '',
    backoff: editableDuration((setting(BACKOFF)?.isSetHere && setting(BACKOFF)?.value) || ''),
    failed: setting(DEAD_LETTER_TOPIC)?.value ? 'keep' : 'skip'
  }
}

export function RetriesDialog({ data, bootstrap, onClose }: Props) {
  const { group } = data
  const { changes, isChanged, field } = useFields(retriesOf(data))
  const { deliveries, failed } = changes
  const backoff = changes.backoff?.trim()
  const switchesOn = failed === 'keep'
  const switchesOff = failed === 'skip'
  const change: GroupChange = {
    settings: {
      ...(deliveries !== undefined && { [DELIVERIES]: deliveries }),
      ...(backoff !== undefined && { [BACKOFF]: backoff || null }),
      ...(switchesOff && { [DEAD_LETTER_TOPIC]: '' })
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
    if (isChanged) await request('PATCH', pathOf('group', group), change).catch(withFieldNames)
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
      <AmountField
        label="Backoff (pause before a retry)"
        unit="milliseconds"
        hint="5s or 2m. It doubles each time. Empty: each worker's own backoff. 0s: none"
        placeholder="not set"
        {...field('backoff')}
      />
      <Choice
        label="Failed jobs"
        hint="The dead-letter topic is created if needed"
        options={FAILED_RECORDS}
        {...field('failed')}
      />
      {(deliveries !== undefined || failed !== undefined) && (
        <p class="notice warning">
          A worker whose code sets <code>attempts</code> or <code>deadLetters</code> replaces what you save here with
          its own value, for all workers, when it starts. Change or remove the option there too.
        </p>
      )}
    </ActionDialog>
  )
}

function withFieldNames(error: unknown): never {
  if (error instanceof ApiError)
    error.message = error.message.replace(`${DELIVERIES}=`, 'Attempts ').replace(`${BACKOFF}=`, 'Backoff ')
  throw error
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
