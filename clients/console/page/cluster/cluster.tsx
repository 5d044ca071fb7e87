// The Cluster area with its tabs, and the list of brokers.
import { useState } from 'preact/hooks'
import type { BrokerList, BrokerRow } from '../../contract/cluster.ts'
import { ListStatus } from '../components/forms.tsx'
import { type Column, Empty, Table, Title } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { linkTo, type Place } from '../state/router.ts'
import { bytes, count, duration, NONE } from '../text/format.ts'
import { BrokerPage, BrokerState } from './broker.tsx'
import { MoveDialog, mayMove } from './move-dialog.tsx'
import { MovesTab } from './moves.tsx'
import { QuorumTab } from './quorum.tsx'

const REFRESH_MS = 5000
const TABS = [
  { path: 'brokers', name: 'Brokers', view: Brokers },
  { path: 'quorum', name: 'Quorum', view: QuorumTab },
  { path: 'moves', name: 'Moves', view: MovesTab }
]

export function ClusterPage({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const [, path = 'brokers', id, part = 'disks'] = place.path
  const [isBalancing, setBalancing] = useState(false)
  const may = usePermissions()
  if (path === 'brokers' && id !== undefined) {
    return <BrokerPage key={id} id={id} part={part} may={may} bootstrap={bootstrap} />
  }
  const tab = TABS.find(each => each.path === path)
  return (
    <>
      <Title text="Cluster">{mayMove(may) && <button onClick={() => setBalancing(true)}>Balance</button>}</Title>
      <nav class="tabs" aria-label="Parts of the cluster">
        {TABS.map(each => (
          <a href={linkTo(['cluster', each.path])} aria-current={each === tab ? 'page' : undefined}>
            {each.name}
          </a>
        ))}
      </nav>
      {tab === undefined ? <Empty title="There is no such page." /> : <tab.view may={may} bootstrap={bootstrap} />}
      {isBalancing && <MoveDialog drain={null} bootstrap={bootstrap} onClose={() => setBalancing(false)} />}
    </>
  )
}

const COLUMNS: readonly Column<BrokerRow>[] = [
  {
    name: 'Broker',
    cell: ({ id, address, rack }) => (
      <>
        <a href={linkTo(['cluster', 'brokers', id])}>Broker {id}</a>
        <small class="address">{rack === null ? address : `${address}, rack ${rack}`}</small>
      </>
    )
  },
  { name: 'State', cell: each => <BrokerState broker={each} /> },
  { name: 'Partitions led', isNumber: true, isMinor: true, cell: each => count(each.leaders) },
  { name: 'Replicas', isNumber: true, isMinor: true, cell: each => count(each.replicas) },
  {
    name: 'Size of its replicas',
    isNumber: true,
    cell: each => bytes(each.disks?.reduce((sum, disk) => sum + disk.dataBytes, 0))
  },
  { name: 'Running for', isNumber: true, isMinor: true, cell: each => duration(each.uptimeMs) },
  { name: 'Version', isMinor: true, cell: each => each.version ?? NONE }
]

function Brokers() {
  const { data, error } = useData<BrokerList>('brokers', REFRESH_MS)
  // After an error, the states that were read before may be wrong, so they are not shown.
  if (data === null || error !== null) return <ListStatus data={data} error={error} />
  return <Table label="Brokers" columns={COLUMNS} rows={data.brokers} keyOf={(each: BrokerRow) => each.id} />
}
