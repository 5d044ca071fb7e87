// SaslHandshake (versions 0-1) and SaslAuthenticate (versions 0-2) outside of a login: on a listener without SASL, or in
// a session that needs no new login. Logins are handled before dispatch, in security/sasl/server-session.ts.
import { ErrorCode } from '../../../protocol/errors.ts'
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { handler } from '../base/handler.ts'

export const onSaslHandshake = handler({
  api: saslHandshake,
  permissions: {},
  guard: null,
  handle: () => ({ errorCode: ErrorCode.ILLEGAL_SASL_STATE })
})

export const onSaslAuthenticate = handler({
  api: saslAuthenticate,
  permissions: {},
  guard: null,
  handle: () => ({
    errorCode: ErrorCode.ILLEGAL_SASL_STATE,
    errorMessage: 'this listener does not use SASL, or the connection is already authenticated'
  })
})
