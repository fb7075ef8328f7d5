import{a as o,b as r,c as m}from"./chunk-OBSF4ZJB.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
