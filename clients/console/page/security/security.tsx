// The Security area with its tabs, and the list of certificates.
import { useContext } from 'preact/hooks'
import type { CertificateList } from '../../contract/security.ts'
import { ListStatus } from '../components/forms.tsx'
import { type Column, Empty, Table, Terminal, Title } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { linkTo, type Place } from '../state/router.ts'
import { CallerContext } from '../state/session.ts'
import { duration, time } from '../text/format.ts'
import { AccessCheck } from './access-check.tsx'
import { Acls } from './acls.tsx'
import { Quotas } from './quotas.tsx'
import { Users } from './users.tsx'

const REFRESH_MS = 30_000
const TABS = [
  { path: 'users', name: 'Users', view: Users },
  { path: 'acls', name: 'ACLs', view: Acls },
  { path: 'check', name: 'Check', view: AccessCheck },
  { path: 'quotas', name: 'Quotas', view: Quotas },
  { path: 'certificates', name: 'Certificates', view: Certificates }
]

export function SecurityPage({ place, bootstrap }: { place: Place; bootstrap: string }) {
  const tab = TABS.find(each => each.path === (place.path[1] ?? 'users'))
  return (
    <>
      <Title text="Security" />
      {useContext(CallerContext) === null && <OpenCluster />}
      <nav class="tabs" aria-label="Parts of the security">
        {TABS.map(each => (
          <a href={linkTo(['security', each.path])} aria-current={each === tab ? 'page' : undefined}>
            {each.name}
          </a>
        ))}
      </nav>
      {tab === undefined ? <Empty title="There is no such page." /> : <tab.view place={place} bootstrap={bootstrap} />}
    </>
  )
}

function OpenCluster() {
  return (
    <div class="notice warning open-cluster">
      <strong>This broker has no encryption, no logins and no ACLs.</strong>
      <span>
        Everyone who can reach it can read and change everything. One command creates certificates and an administrator,
        and turns on TLS, SCRAM and ACLs in the settings file. Restart the brokers afterwards. To try it first, run{' '}
        <code>moldau dev --secure</code>.
      </span>
      <Terminal command="moldau secure" />
    </div>
  )
}

type Certificate = CertificateList['certificates'][number]

const COLUMNS: readonly Column<Certificate>[] = [
  { name: 'Subject', cell: each => <span class="value">{each.subject}</span> },
  { name: 'Listener', cell: each => each.listener },
  { name: 'Store', isMinor: true, cell: each => `${each.store} store` },
  { name: 'Valid until', isMinor: true, cell: each => time(each.notAfterMs) },
  {
    name: 'Time left',
    cell: ({ level, notAfterMs }) => (
      <span class={`state ${level}`}>{level === 'problem' ? 'expired' : duration(notAfterMs - Date.now())}</span>
    )
  }
]

function Certificates() {
  const { data, error } = useData<CertificateList>('certificates', REFRESH_MS)
  if (data === null) return <ListStatus data={data} error={error} />
  if (data.certificates.length === 0) return <Empty title="This broker has no listener with TLS." />
  return (
    <>
      <p class="muted">
        The certificates of the broker that serves this page. To renew one, replace its file; no restart is needed.
      </p>
      <Table label="Certificates" columns={COLUMNS} rows={data.certificates} keyOf={JSON.stringify} />
    </>
  )
}
