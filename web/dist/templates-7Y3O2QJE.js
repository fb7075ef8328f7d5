import{a as o,b as r,c as m}from"./chunk-47ZTYMWH.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
