// The Security area with its tabs.
import { useContext } from 'preact/hooks'
import { Empty, Terminal, Title } from '../components/ui.tsx'
import { linkTo, type Place } from '../state/router.ts'
import { CallerContext } from '../state/session.ts'
import { AccessCheck } from './access-check.tsx'
import { Acls } from './acls.tsx'
import { Certificates } from './certificates.tsx'
import { Quotas } from './quotas.tsx'
import { Users } from './users.tsx'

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
      <strong>This broker has no encryption, no authentication and no ACLs.</strong>
      <span>
        Everyone who can reach it can read and change everything. One command creates certificates and an administrator,
        and turns on TLS, SCRAM and ACLs in the settings file. Restart the brokers afterwards. To try it first, run{' '}
        <code>moldau dev --secure</code>.
      </span>
      <Terminal command="moldau secure" />
    </div>
  )
}
