import{a as o,b as r,c as m}from"./chunk-UWM3DLLE.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
