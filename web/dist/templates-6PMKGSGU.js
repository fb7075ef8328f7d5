import{a as o,b as r,c as m}from"./chunk-UFSZBLYM.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
