// The form that asks whether a user may perform an operation, and shows the rule that decides.
import { useState } from 'preact/hooks'
import { OPERATIONS_OF } from '../../../../protocol/acls.ts'
import type { AccessAnswer } from '../../contract/security.ts'
import { Choice } from '../components/forms.tsx'
import { Empty, Loading, Problem, Terminal, useAction } from '../components/ui.tsx'
import { get, queryText } from '../state/api.ts'
import { usePermissions } from '../state/permissions.ts'
import { capital } from '../text/format.ts'
import { aclCommand, NO_SUBJECT, operationText, SubjectFields, trimmed } from './acl-fields.tsx'

export function AccessCheck({ bootstrap }: { bootstrap: string }) {
  const [typed, setSubject] = useState(NO_SUBJECT)
  const subject = trimmed(typed)
  const [chosen, setChosen] = useState('WRITE')
  const [answer, setAnswer] = useState<(AccessAnswer & { path: string }) | null>(null)
  const { isBusy, error, run } = useAction()
  const may = usePermissions()
  if (!may.isKnown) return <Loading />
  if (!may.cluster('DESCRIBE')) return <Empty title="You need Describe on the cluster to check permissions." />
  const offered = OPERATIONS_OF[subject.resourceType]
  const operation = offered.find(each => each === chosen) ?? (offered[0] as string)
  const path = `acls/check${queryText({ ...subject, patternType: undefined, operation })}`
  const submit = (event: Event): void => {
    event.preventDefault()
    setAnswer(null)
    void run(async () => setAnswer({ ...(await get<AccessAnswer>(path)), path }))
  }
  const options = Object.fromEntries(offered.map(each => [each, operationText(each)]))
  return (
    <form class="access-check" onSubmit={submit}>
      <p class="muted">May a user do this, and by which rule?</p>
      <SubjectFields subject={typed} set={setSubject} />
      <Choice label="Operation" options={options} value={operation} set={setChosen} />
      <p>
        <button class="main" disabled={isBusy}>
          Check
        </button>
      </p>
      {error !== null && <Problem text={error} />}
      {answer?.path === path && (
        <div class={answer.isAllowed ? 'notice ok' : 'notice problem'} role="status">
          <strong>{answer.isAllowed ? 'Allowed' : 'Denied'}</strong>
          {[answer.text, ...answer.caveats].map(each => (
            <span>{capital(each)}.</span>
          ))}
        </div>
      )}
      <Terminal command={aclCommand(bootstrap, ['check'], subject, [operation])} />
    </form>
  )
}
