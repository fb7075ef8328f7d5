import{a as o,b as r,c as m}from"./chunk-SZQLF4ID.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
