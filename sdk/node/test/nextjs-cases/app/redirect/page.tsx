import { redirect } from "next/navigation";
import { getFlags } from "@/flags";

export default async function Page() {
  if ((await getFlags()).boolean("new-checkout", false, { targetingKey: "user-7" })) redirect("/static-new");
  return <h1>old checkout</h1>;
}
