import{Hb as o}from"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{o as Flag};
