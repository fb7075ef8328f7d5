import{a as o,b as r,c as m}from"./chunk-6O2JC67S.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
