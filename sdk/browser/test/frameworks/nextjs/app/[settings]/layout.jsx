// The settings of a visit are in the path, because a layout cannot read the query.
import { Flags } from "hoistflags-browser/react";

export default async function FlagsLayout({ children, params }) {
  const { addr, token, user, bootstrap } = JSON.parse(Buffer.from((await params).settings, "base64url"));
  return (
    <Flags addr={addr} token={token} context={{ targetingKey: user }} bootstrap={bootstrap} persistEvents={false} reportErrors>
      {children}
    </Flags>
  );
}
