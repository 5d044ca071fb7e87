// The dialog of a balance or a drain. It shows the plan first, and then begins exactly that plan.
import { useState } from 'preact/hooks'
import type { MovePreview, MoveRequest } from '../../contract/cluster.ts'
import { type CommandProps, PreviewDialog, TextField } from '../components/forms.tsx'
import { type Column, Table } from '../components/ui.tsx'
import { ApiError, request } from '../state/api.ts'
import type { May } from '../state/permissions.ts'
import { goTo, linkTo } from '../state/router.ts'
import { bytes, capital, count, duration, NONE, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'

interface Props extends CommandProps {
  /** The broker to drain. Null for a balance. */
  readonly drain: number | null
}

export const mayMove = (may: May): boolean => may.cluster('ALTER') && may.cluster('ALTER_CONFIGS')
export const changeText = (before: string, after: string): string =>
  before === after ? before : `${before} → ${after}`

export function MoveDialog({ drain, bootstrap, onClose }: Props) {
  const [typedThrottle, setThrottle] = useState('')
  const [factor, setFactor] = useState('')
  const throttle = typedThrottle.trim()
  const asked: MoveRequest = {
    ...(drain !== null && { drain: [drain] }),
    ...(factor !== '' && { replicationFactor: Number(factor) }),
    ...(throttle !== '' && { throttle })
  }
  const begin = async ({ id }: MovePreview): Promise<undefined> => {
    await request('POST', 'moves', { preview: id })
    onClose()
    goTo(linkTo(['cluster', 'moves']))
  }
  const words = drain === null ? ['cluster', 'balance'] : ['cluster', 'drain', drain]
  return (
    <PreviewDialog
      title={drain === null ? 'Balance the cluster' : `Drain broker ${drain}`}
      asked={asked}
      startsAtOnce
      preview={() => request<MovePreview>('POST', 'moves/preview', asked).catch(withFieldNames)}
      show={(preview: MovePreview) => <Plan preview={preview} />}
      verb={({ total }: MovePreview) =>
        total === 0 && drain !== null ? 'Cordon the broker' : `Begin ${plural(total, 'move')}`
      }
      allows={({ total }: MovePreview) => drain !== null || total > 0}
      command={commandLine(bootstrap, words, { '--throttle': throttle, '--replication-factor': factor })}
      action={begin}
      onClose={onClose}
    >
      <p>
        {drain === null
          ? 'Spreads replicas and leaders evenly over the brokers, by size and load.'
          : 'Moves all replicas to other brokers. The broker then gets no new ones, and stays a voter if it is one.'}{' '}
        Clients are not interrupted.
      </p>
      <div class="fields plan">
        <TextField
          label="Throttle"
          hint="Per second and broker, or off"
          placeholder="50MB"
          value={typedThrottle}
          set={setThrottle}
        />
        <TextField
          label="Replication factor"
          hint={drain === null ? 'Add replicas up to this number' : 'Keep at least this many replicas'}
          type="number"
          placeholder="as it is"
          value={factor}
          set={setFactor}
        />
      </div>
    </PreviewDialog>
  )
}

function withFieldNames(error: unknown): never {
  if (error instanceof ApiError)
    error.message = capital(error.message).replace('use --replication-factor', 'set the replication factor to')
  throw error
}

type Broker = MovePreview['brokers'][number]
type Move = MovePreview['moves'][number]

const BROKER_COLUMNS: readonly Column<Broker>[] = [
  { name: 'Broker', cell: each => (each.isRunning ? each.id : `${each.id} (not running)`) },
  {
    name: 'Leads',
    isNumber: true,
    cell: ({ before, after }) => changeText(count(before.leaders), count(after.leaders))
  },
  {
    name: 'Replicas',
    isNumber: true,
    cell: ({ before, after }) => changeText(count(before.replicas), count(after.replicas))
  },
  {
    name: 'Size of its replicas',
    isNumber: true,
    isMinor: true,
    cell: ({ before, after }) => changeText(bytes(before.bytes), bytes(after.bytes))
  }
]

const MOVE_COLUMNS: readonly Column<Move>[] = [
  { name: 'Partition', cell: each => `${each.topic}:${each.partition}` },
  { name: 'Replicas', isNumber: true, cell: each => changeText(each.from.join(', '), each.to.join(', ')) },
  { name: 'Leader', isNumber: true, isMinor: true, cell: each => changeText(`${each.leader}`, `${each.to[0]}`) },
  { name: 'To copy', isNumber: true, cell: each => (each.bytes ? bytes(each.bytes) : NONE) }
]

function Plan({ preview: { brokers, moves, total, bytes: size, estimatedMs, notes } }: { preview: MovePreview }) {
  const time = estimatedMs === null || estimatedMs < 1000 ? '' : `, about ${duration(estimatedMs)}`
  return (
    <>
      <p class="notice" role="status">
        {total === 0
          ? 'No partition has to move.'
          : `${plural(total, 'move')}, ${bytes(size)} to copy${time}. Nothing has changed yet.`}
      </p>
      {notes.map(each => (
        <p class="notice warning">{capital(each)}.</p>
      ))}
      <Table
        label="Brokers before and after"
        columns={BROKER_COLUMNS}
        rows={brokers}
        keyOf={(each: Broker) => each.id}
      />
      {total > 0 && (
        <>
          <h3>{total > moves.length ? `The ${count(moves.length)} largest moves` : 'The moves, the largest first'}</h3>
          <Table
            label="Planned moves"
            columns={MOVE_COLUMNS}
            rows={moves}
            keyOf={(each: Move) => `${each.topic} ${each.partition}`}
          />
        </>
      )}
    </>
  )
}
