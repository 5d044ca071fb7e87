// The metadata quorum: its voters and observers, and how many more voters may fail.
import type { Quorum } from '../../contract/cluster.ts'
import type { NodeList } from '../../contract/nodes.ts'
import { type Column, Loading, Problem, Table, Terminal } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { capital, count, duration, NONE, plural } from '../text/format.ts'
import { commandLine } from '../text/terminal.ts'

type Node = Quorum['nodes'][number]

const REFRESH_MS = 3000
const COLUMNS: readonly Column<Node>[] = [
  { name: 'Node', cell: each => <b>{each.id}</b> },
  { name: 'Role', cell: each => each.role },
  {
    name: 'State',
    cell: each => <span class={each.isFetching ? 'state ok' : 'state problem'}>{stateText(each)}</span>
  },
  { name: 'Lag', isNumber: true, cell: each => count(each.lag) },
  { name: 'Controller address', isMinor: true, cell: each => each.addresses.join(', ') || NONE }
]

function stateText({ role, isFetching, silentMs }: Node): string {
  if (isFetching) return role === 'leader' ? 'leading' : 'following'
  return silentMs === null ? 'no contact with this leader' : `no contact for ${duration(silentMs)}`
}

export function QuorumTab({ bootstrap }: { bootstrap: string }) {
  const { data, error } = useData<Quorum>('quorum', REFRESH_MS)
  // After an error, the states that were read before may be wrong, so they are not shown.
  if (error !== null) return <WithoutLeader error={error} />
  if (data === null) return <Loading />
  return (
    <>
      <Summary quorum={data} />
      <Table
        label="Nodes of the quorum"
        columns={COLUMNS}
        rows={data.nodes}
        keyOf={(each: Node) => `${each.role} ${each.id}`}
      />
      <p class="muted">
        The voters keep the metadata log and elect its leader, the active controller. Observers only read it. Leader
        epoch {count(data.epoch)}, high watermark {count(data.highWatermark)}.
      </p>
      <Terminal command={commandLine(bootstrap, ['quorum', 'describe'])} />
    </>
  )
}

type Voter = NodeList['nodes'][number]

const VOTER_COLUMNS: readonly Column<Voter>[] = [
  { name: 'Voter', cell: each => <b>{each.id}</b> },
  {
    name: 'State',
    cell: each => <span class={each.condition === 'running' ? 'state warning' : 'state problem'}>{each.condition}</span>
  }
]

/** Only a leader knows how far each node is. Without one, the page shows which voters the console can reach. */
function WithoutLeader({ error }: { error: string }) {
  const { data, error: failure } = useData<NodeList>('nodes', REFRESH_MS)
  const voters = failure === null && data?.hasController === false ? data.nodes.filter(each => each.isVoter) : []
  return (
    <>
      <Problem text={capital(error)} />
      {voters.length > 0 && (
        <Table label="Voters" columns={VOTER_COLUMNS} rows={voters} keyOf={(each: Voter) => each.id} />
      )}
    </>
  )
}

function Summary({ quorum: { nodes, needed } }: { quorum: Quorum }) {
  const voters = nodes.filter(each => each.role !== 'observer')
  const running = voters.filter(each => each.isFetching).length
  const spare = running - needed
  const level = spare < 0 ? 'problem' : running < voters.length ? 'warning' : 'ok'
  const rest =
    spare > 0
      ? `It can lose ${count(spare)}.`
      : spare === 0
        ? 'It cannot lose any of them.'
        : 'Start the missing voters.'
  return (
    <div class={`notice ${level}`} role="status">
      <strong>
        {running} of {plural(voters.length, 'voter')} in contact
      </strong>
      <span>
        The cluster needs {needed} to elect leaders and to change topics. {rest}
      </span>
    </div>
  )
}
