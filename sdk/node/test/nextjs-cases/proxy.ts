import { NextResponse, type NextRequest } from "next/server";
import { GET } from "@/app/api/checkout/route";
import { getFlags } from "@/flags";

// /proxy-rewrite chooses between two static pages, which the guide warns against.
export async function proxy(request: NextRequest) {
  if (request.nextUrl.pathname === "/proxy") return GET();
  const on = (await getFlags()).boolean("new-checkout", false, { targetingKey: "user-7" });
  return on ? NextResponse.rewrite(new URL("/static-new", request.url)) : NextResponse.next();
}

export const config = { matcher: ["/proxy", "/proxy-rewrite"] };
