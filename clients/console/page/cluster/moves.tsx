// The moves of partitions in progress, and the balance or drain to which they belong.
import type { MoveRun, Moves } from '../../contract/cluster.ts'
import { ActionDialog, ListStatus } from '../components/forms.tsx'
import { type Column, Empty, Table, useDialog } from '../components/ui.tsx'
import { queryText, request, useData } from '../state/api.ts'
import type { May } from '../state/permissions.ts'
import { linkTo } from '../state/router.ts'
import { bytes, capital, count, perSecond, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'
import { changeText, mayMove } from './move-dialog.tsx'

type Move = Moves['moves'][number]

const REFRESH_MS = 2000
const SHOWN = 500
const ENDS: Readonly<Record<MoveRun['state'], readonly [level: string, text: string]>> = {
  running: ['', 'is running'],
  done: ['ok', 'is done'],
  stopped: ['warning', 'was stopped'],
  'taken over': ['warning', 'was taken over by another run'],
  failed: ['problem', 'has failed']
}

const COLUMNS: readonly Column<Move>[] = [
  {
    name: 'Partition',
    cell: ({ topic, partition }) => (
      <a href={linkTo(['topics', topic, 'partitions'])}>
        {topic}:{partition}
      </a>
    )
  },
  {
    name: 'Replicas',
    cell: ({ from, to, directory }) =>
      directory === null ? (
        <span class="change">{changeText(from.join(', '), to.join(', '))}</span>
      ) : (
        <span class="value">
          on broker {from} to {directory}
        </span>
      )
  },
  {
    name: 'Copied',
    cell: ({ bytes: total, copiedBytes, waitsFor }) => (
      <span class="disk">
        <progress max={total || 1} value={copiedBytes ?? 0} aria-label="Copied share" />
        {total === null ? 'the size is not known' : `${bytes(copiedBytes)} of ${bytes(total)}`}
        {waitsFor.length > 0 && <span class="state problem">broker {waitsFor.join(', ')} does not respond</span>}
      </span>
    )
  }
]

export function MovesTab({ may, bootstrap }: { may: May; bootstrap: string }) {
  const { data, error, reload } = useData<Moves>('moves', REFRESH_MS)
  // The run that the dialog was opened for.
  const [stopping, setStopping, close] = useDialog<{ runId: string }>(reload)
  if (data === null || error !== null) return <ListStatus data={data} error={error && capital(error)} />
  const { isRunning, run, moves, throttle } = data
  return (
    <>
      {isRunning && run?.state !== 'running' ? <OtherRun /> : run !== null && <Run run={run} />}
      {isRunning && (
        <div class="title">
          <p class="muted">
            {plural(moves.length, 'move')} in progress
            {throttle !== null && `, at up to ${perSecond(bytes(throttle))} for each broker`}
          </p>
          {mayMove(may) && (
            <button class="danger" onClick={() => setStopping({ runId: data.runId ?? '' })}>
              Stop
            </button>
          )}
        </div>
      )}
      {moves.length === 0 ? (
        <Empty title="No partition is moving." />
      ) : (
        <Table
          label="Moves"
          columns={COLUMNS}
          rows={moves.slice(0, SHOWN)}
          keyOf={(each: Move) => `${each.topic} ${each.partition} ${each.from} ${each.directory}`}
        />
      )}
      {moves.length > SHOWN && <p class="muted">And {count(moves.length - SHOWN)} more.</p>}
      {stopping !== null && (
        <ActionDialog
          title="Stop the moves"
          verb="Stop the moves"
          isDangerous
          command={commandLine(bootstrap, ['cluster', 'balance', '--stop'])}
          action={() => request('DELETE', `moves${queryText(stopping)}`).then(close)}
          onClose={close}
        >
          <p>Finished moves stay. Unfinished moves are cancelled, and their partitions keep their old replicas.</p>
        </ActionDialog>
      )}
    </>
  )
}

function Run({ run: { drain, state, notes, moves, finishedMoves, bytes: total, copiedBytes } }: { run: MoveRun }) {
  const [level, text] = ENDS[state]
  return (
    <div class={`notice run ${level}`} role="status">
      <strong>
        {drain.length === 0 ? 'The balance' : `The drain of broker ${drain.join(', ')}`} {text}
      </strong>
      {state === 'running' && (
        <progress max={total || moves} value={total ? copiedBytes : finishedMoves} aria-label="Progress" />
      )}
      <span>
        {count(finishedMoves)} of {plural(moves, 'move')} finished, {bytes(copiedBytes)}
        {state === 'running' && ` of ${bytes(total)}`} copied
      </span>
      {notes.map(each => (
        <span>{capital(each)}.</span>
      ))}
    </div>
  )
}

function OtherRun() {
  return (
    <div class="notice" role="status">
      <strong>A command or another broker's console has begun moves</strong>
      <span>If that process has exited, no more moves will start. In that case, stop the run or start it again.</span>
    </div>
  )
}
