import{Bb as o}from"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{o as Flag};
