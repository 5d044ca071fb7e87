// The certificates of a broker with their expiry.
import type { CertificateList } from '../../contract/security.ts'
import { ListStatus } from '../components/forms.tsx'
import { type Column, Empty, Table } from '../components/ui.tsx'
import { useData } from '../state/api.ts'
import { linkTo } from '../state/router.ts'
import { duration, time } from '../text/format.ts'

const REFRESH_MS = 30_000
const DAY_MS = 86_400_000

/** Hours matter only in the last days. */
const timeLeft = (ms: number): string => duration(ms < 10 * DAY_MS ? ms : ms - (ms % DAY_MS))

type Certificate = CertificateList['certificates'][number]

const COLUMNS: readonly Column<Certificate>[] = [
  { name: 'Subject', cell: each => <span class="value">{each.subject}</span> },
  { name: 'Listener', cell: each => each.listener },
  { name: 'Store', isMinor: true, cell: each => `${each.store} store` },
  { name: 'Valid until', isMinor: true, cell: each => time(each.notAfterMs) },
  {
    name: 'Time left',
    cell: ({ level, notAfterMs }) => (
      <span class={`state ${level}`}>{level === 'problem' ? 'expired' : timeLeft(notAfterMs - Date.now())}</span>
    )
  }
]

export function Certificates() {
  const { data, error } = useData<CertificateList>('certificates', REFRESH_MS)
  if (data === null) return <ListStatus data={data} error={error} />
  return (
    <>
      <p class="muted">
        The certificates of the broker that serves this page. Those of the others are on{' '}
        <a href={linkTo(['cluster'])}>their pages</a>.
      </p>
      <CertificateTable certificates={data.certificates} />
    </>
  )
}

export function CertificateTable({ certificates }: CertificateList) {
  if (certificates.length === 0) return <Empty title="This broker has no listener with TLS." />
  return (
    <>
      <Table label="Certificates" columns={COLUMNS} rows={certificates} keyOf={JSON.stringify} />
      <p class="muted">To renew a certificate, replace its file; no restart is needed.</p>
    </>
  )
}
