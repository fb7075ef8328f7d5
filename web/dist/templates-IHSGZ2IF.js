import{a as o,b as r,c as m}from"./chunk-EGHXAUJX.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
