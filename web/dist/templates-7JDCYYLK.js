import{a as o,b as r,c as m}from"./chunk-VUYTRVR6.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
