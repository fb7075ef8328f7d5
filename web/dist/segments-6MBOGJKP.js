import{a as o,b as r}from"./chunk-UUORHIAI.js";import"./chunk-CYGUISPM.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{o as Referrers,r as Segments};
