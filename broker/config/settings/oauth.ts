// OAuth. Names, types, defaults and bounds are Kafka's.
import { boolean, className, ignoredRows, int, list, long, password, text } from './setting.ts'

export const oauthSettings = {
  'sasl.oauthbearer.allow.unverified.audience': boolean(
    false,
    'Whether tokens for any audience are accepted if no expected audience is configured.'
  ),
  'sasl.oauthbearer.allow.unverified.issuer': boolean(
    false,
    'Whether tokens of any issuer are accepted if no expected issuer is configured.'
  ),
  'sasl.oauthbearer.client.credentials.client.id': text(null, 'Client id at the identity provider.'),
  'sasl.oauthbearer.client.credentials.client.secret': password('Client secret at the identity provider.'),
  'sasl.oauthbearer.clock.skew.seconds': int(
    30,
    'How far the clocks of the broker and the identity provider may differ.'
  ),
  'sasl.oauthbearer.expected.audience': list('', 'Audiences that are accepted.'),
  'sasl.oauthbearer.expected.issuer': text(null, 'The issuer that is accepted.'),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': long(
    3600000,
    'How often the keys that verify tokens are fetched again.'
  ),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': long(
    10000,
    'The longest wait between two attempts to fetch keys.'
  ),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': long(
    100,
    'The wait after the first failed attempt to fetch keys.'
  ),
  'sasl.oauthbearer.jwks.endpoint.url': text(null, 'The address of the keys that verify tokens.'),
  'sasl.oauthbearer.jwt.validator.class': className(
    'org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator',
    "The class that checks tokens. Only Kafka's own classes are accepted."
  ),
  'sasl.oauthbearer.scope': text(null, 'The requested scope.'),
  'sasl.oauthbearer.sub.claim.name': text('sub', 'The claim that contains the subject.'),
  'sasl.oauthbearer.token.endpoint.url': text(null, 'The address from which tokens are fetched.'),
  ...ignoredRows('the broker gets its own tokens with a client secret, or from a file', {
    'sasl.oauthbearer.assertion.algorithm': text('RS256', 'Algorithm that signs assertions.', {
      ignoreCase: true,
      oneOf: ['ES256', 'RS256']
    }),
    'sasl.oauthbearer.assertion.claim.aud': text(null, 'The audience claim.'),
    'sasl.oauthbearer.assertion.claim.exp.seconds': int(300, 'How long an assertion is valid.', { min: 0, max: 86400 }),
    'sasl.oauthbearer.assertion.claim.iss': text(null, 'The issuer claim.'),
    'sasl.oauthbearer.assertion.claim.jti.include': boolean(false, 'Whether each assertion gets an id.'),
    'sasl.oauthbearer.assertion.claim.nbf.seconds': int(
      60,
      'The nbf claim ("not valid before") is this many seconds before the creation of the assertion.',
      {
        min: 0,
        max: 3600
      }
    ),
    'sasl.oauthbearer.assertion.claim.sub': text(null, 'The subject claim.'),
    'sasl.oauthbearer.assertion.file': text(null, 'File with a complete assertion.'),
    'sasl.oauthbearer.assertion.private.key.file': text(null, 'File with the key that signs assertions.'),
    'sasl.oauthbearer.assertion.private.key.passphrase': password('Passphrase of the key that signs assertions.'),
    'sasl.oauthbearer.assertion.template.file': text(null, 'File with additional claims for assertions.'),
    'sasl.oauthbearer.jwt.retriever.class': className(
      'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever',
      'A Java class that fetches tokens.'
    )
  }),
  ...ignoredRows('permissions come from ACLs, not from scopes', {
    'sasl.oauthbearer.scope.claim.name': text('scope', 'The claim that contains the scope.')
  })
}
