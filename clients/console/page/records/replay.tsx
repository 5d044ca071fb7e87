// The dialog that copies a range of records to another topic or to the same one: first a preview, then the progress.
import { useEffect, useState } from 'preact/hooks'
import type { Replay, ReplayRequest } from '../../contract/contract.ts'
import { Dialog, Field, inputOf, Problem, Terminal, useAction } from '../components/ui.tsx'
import { request } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { filtersOf } from '../text/conditions.ts'
import { count, localInput, plural, time, utcOf } from '../text/format.ts'
import { commandLine, flag } from '../text/terminal.ts'
import { NoteList, ReadAsText } from './filter-notices.tsx'

const REFRESH_MS = 500
const AN_HOUR_MS = 3_600_000

interface DialogProps {
  readonly topic: string
  readonly bootstrap: string
  readonly onClose: () => void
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
    into,
    from: from === '' ? 'start' : from,
    ...(to !== '' && { to }),
    exact: true,
    ...(rate !== '' && { rate }),
    filters: [...filtersOf(search)],
    create: true
  }
}

export function ReplayDialog({ topic, bootstrap, onClose }: DialogProps) {
  const [form, setForm] = useState<Form>({
    from: new Date(new Date(Date.now() - AN_HOUR_MS).setSeconds(0, 0)).toISOString(),
    to: '',
    into: `${topic}-replay`,
    search: '',
    rate: ''
  })
  const [replay, setReplay] = useState<Replay | null>(null)
  const { isBusy, error, run } = useAction()
  const set = (changes: Partial<Form>): void => {
    setForm({ ...form, ...changes })
    setReplay(null)
  }
  const asked = requestOf(topic, form)
  const start = (dryRun: boolean) => run(async () => setReplay(await request('POST', 'replays', { ...asked, dryRun })))
  const submit = (event: Event): void => {
    event.preventDefault()
    void start(replay === null)
  }
  const command = commandLine(bootstrap, ['replay', topic, ...flag('--create', form.into !== topic)], {
    '--from': asked.from,
    '--to': asked.to,
    '--into': form.into || 'TOPIC',
    '--filter': asked.filters,
    '--rate': form.rate
  })
  const isStarted = replay !== null && replay.state !== 'preview'
  return (
    <Dialog title={`Replay records of ${topic}`} onClose={onClose}>
      <form onSubmit={submit}>
        {isStarted ? (
          <Progress first={replay} into={form.into} />
        ) : (
          <>
            <Fields form={form} set={set} />
            {replay !== null && <ReadAsText search={form.search} />}
            {replay !== null && <Preview replay={replay} into={form.into} hasFilter={form.search !== ''} />}
          </>
        )}
        {error !== null && <Problem text={error} />}
        <Terminal command={command} />
        {!isStarted && (
          <footer>
            <button class="main" disabled={isBusy || form.into === ''}>
              {replay === null ? 'Preview' : 'Copy the records'}
            </button>
          </footer>
        )}
      </form>
    </Dialog>
  )
}

function Fields({ form, set }: { form: Form; set: (changes: Partial<Form>) => void }) {
  return (
    <>
      <div class="fields">
        <Field label="From" hint="Empty: the first record">
          <input
            type="datetime-local"
            value={localInput(form.from)}
            onInput={inputOf(text => set({ from: utcOf(text) }))}
          />
        </Field>
        <Field label="To" hint="Empty: until now">
          <input
            type="datetime-local"
            value={localInput(form.to)}
            onInput={inputOf(text => set({ to: utcOf(text) }))}
          />
        </Field>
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
  const { first, last, warnings = [] } = replay
  if (replay.offsets === 0) return <NoteList texts={[...warnings, 'there are no records in this range']} />
  const times = first !== null && last !== null ? ` from ${time(first)} to ${time(last)}` : ''
  const amount = hasFilter
    ? `the matching ones of up to ${plural(replay.offsets, 'record')}`
    : `up to ${plural(replay.offsets, 'record')}`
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
  useEffect(() => {
    if (replay.state !== 'running') return
    const timer = setTimeout(() => {
      request<Replay>('GET', `replays/${replay.id}`).then(setReplay, failure => setError((failure as Error).message))
    }, REFRESH_MS)
    return () => clearTimeout(timer)
  }, [replay])
  const stop = async (): Promise<void> => setReplay(await request<Replay>('DELETE', `replays/${replay.id}`))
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
      <p>
        <a href={linkTo(['topics', into])}>Open {into}</a>
      </p>
    </>
  )
}
