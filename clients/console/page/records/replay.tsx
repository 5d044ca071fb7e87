// The dialog that copies a range of records to another topic or to the same one: first a preview, then the progress.
import { useEffect, useState } from 'preact/hooks'
import type { Replay, ReplayRequest } from '../../contract/contract.ts'
import { type CommandProps, PreviewDialog, TimeField } from '../components/forms.tsx'
import { Field, inputOf, Problem, useAction } from '../components/ui.tsx'
import { ApiError, messageOf, request } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { filtersOf } from '../text/conditions.ts'
import { count, localInput, plural, time, utcOf } from '../text/format.ts'
import { commandLine, flag } from '../text/terminal.ts'
import { NoteList, ReadAsText } from './filter-notices.tsx'
import { useListRefresh } from './produce.tsx'

const REFRESH_MS = 500
const AN_HOUR_MS = 3_600_000

interface DialogProps extends CommandProps {
  readonly topic: string
}

interface Form {
  readonly from: string
  readonly to: string
  readonly into: string
  readonly search: string
  readonly rate: string
}

function requestOf(topic: string, { from, to, into, search, rate }: Form): ReplayRequest {
  return {
    topic,
    into: into.trim(),
    from: from === '' ? 'start' : utcOf(from),
    ...(to !== '' && { to: utcOf(to) }),
    exact: true,
    ...(rate !== '' && { rate }),
    filters: [...filtersOf(search)],
    create: true
  }
}

export function ReplayDialog({ topic, bootstrap, onClose }: DialogProps) {
  const [form, setForm] = useState<Form>({
    from: localInput(new Date(Date.now() - AN_HOUR_MS).toISOString()),
    to: '',
    into: `${topic}-replay`,
    search: '',
    rate: ''
  })
  const asked = requestOf(topic, form)
  const { into } = asked
  const send = (more: object) => request<Replay>('POST', 'replays', { ...asked, ...more })
  const withRefresh = useListRefresh()
  const start = (preview: string | undefined) => (into === topic ? withRefresh(send({ preview })) : send({ preview }))
  const command = commandLine(bootstrap, ['replay', topic, ...flag('--create', into !== topic)], {
    '--from': asked.from,
    '--to': asked.to,
    '--into': into || 'TOPIC',
    '--filter': asked.filters,
    '--rate': form.rate
  })
  return (
    <PreviewDialog
      title={`Replay records of ${topic}`}
      asked={asked}
      isIncomplete={into === ''}
      preview={() => send({ dryRun: true })}
      show={replay => (
        <>
          <ReadAsText search={form.search} />
          <Preview replay={replay} into={into} hasFilter={form.search !== ''} />
        </>
      )}
      verb={() => 'Copy the records'}
      action={async ({ preview }) => <Progress first={await start(preview)} into={into} />}
      command={command}
      onClose={onClose}
    >
      <Fields form={form} set={changes => setForm(before => ({ ...before, ...changes }))} />
    </PreviewDialog>
  )
}

function Fields({ form, set }: { form: Form; set: (changes: Partial<Form>) => void }) {
  return (
    <>
      <div class="fields">
        <TimeField label="From" hint="Empty: the first record" value={form.from} set={from => set({ from })} />
        <TimeField label="To" hint="Empty: until now" value={form.to} set={to => set({ to })} />
      </div>
      <Field
        label="Into topic"
        hint="The same topic, or another one. A missing topic is created with the same settings."
      >
        <input required spellcheck={false} value={form.into} onInput={inputOf(into => set({ into }))} />
      </Field>
      <div class="fields">
        <Field label="Only records with" hint="Text, or value.total>=100">
          <input spellcheck={false} value={form.search} onInput={inputOf(search => set({ search }))} />
        </Field>
        <Field label="At most" hint="1000/s or 5MB/s">
          <input placeholder="no limit" value={form.rate} onInput={inputOf(rate => set({ rate }))} />
        </Field>
      </div>
    </>
  )
}

function Preview({ replay, into, hasFilter }: { replay: Replay; into: string; hasFilter: boolean }) {
  const { first, last, records, warnings = [] } = replay
  if (replay.offsets === 0) return <NoteList texts={[...warnings, 'there are no records in this range']} />
  const times = first !== null && last !== null ? ` from ${time(first)} to ${time(last)}` : ''
  const atMost = `${hasFilter ? 'the matching ones of ' : ''}up to ${plural(replay.offsets, 'record')}`
  const amount = records === undefined ? atMost : plural(records, 'record')
  return (
    <>
      <NoteList texts={warnings} />
      <p class="notice" role="status">
        This copies {amount}
        {times} into {into}. The copies get the current time, and headers that identify the original.
      </p>
    </>
  )
}

function Progress({ first, into }: { first: Replay; into: string }) {
  const [replay, setReplay] = useState(first)
  const [error, setError] = useState<string | null>(null)
  const stopping = useAction()
  useEffect(() => {
    if (replay.state !== 'running') return
    const refresh = async (): Promise<void> => {
      try {
        setReplay(await request<Replay>('GET', `replays/${replay.id}`))
        setError(null)
      } catch (failure) {
        setError(messageOf(failure, true))
        // A new object starts the next attempt.
        if (!(failure instanceof ApiError && failure.status < 500)) setReplay(before => ({ ...before }))
      }
    }
    const timer = setTimeout(() => void refresh(), REFRESH_MS)
    return () => clearTimeout(timer)
  }, [replay])
  const stop = () => stopping.run(async () => setReplay(await request<Replay>('DELETE', `replays/${replay.id}`)))
  const texts = {
    preview: '',
    running: `${count(replay.copied)} copied, ${count(replay.done)} of ${count(replay.offsets)} read`,
    done: `${plural(replay.copied, 'record')} copied to ${into}.`,
    stopped: `Stopped after ${plural(replay.copied, 'record')}.`,
    failed: `Failed after ${plural(replay.copied, 'record')}: ${replay.error}`
  }
  return (
    <>
      <p
        class={replay.state === 'failed' ? 'notice problem' : replay.state === 'done' ? 'notice ok' : 'searching'}
        role="status"
      >
        {replay.state === 'running' && <progress max={replay.offsets || 1} value={replay.done} aria-label="Progress" />}
        {texts[replay.state]}
        {replay.state === 'running' && (
          <button type="button" class="small" onClick={stop}>
            Stop
          </button>
        )}
      </p>
      <NoteList texts={[...(replay.warnings ?? []), ...(replay.notes ?? [])]} />
      {replay.rest.length > 0 && (
        <p class="muted">
          Not copied yet:{' '}
          {replay.rest.map(each => `partition ${each.partition} from offset ${each.from} to ${each.to}`).join(', ')}
        </p>
      )}
      {error !== null && <Problem text={error} />}
      {stopping.error !== null && <Problem text={stopping.error} />}
      <p>
        <a href={linkTo(['topics', into])}>Open {into}</a>
      </p>
    </>
  )
}
